// Reads a file that a user has saved as text, such as a configuration, a secret or a script.
import { readFileSync } from 'node:fs'
import { decodeFile } from '../../../lib/internal/tools.ts'

/** Throws the error of the system, or one that says to save the file as UTF-8. */
export const readTextFile = (file: string): string => decodeFile(readFileSync(file), file)
