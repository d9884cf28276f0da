// The data of all releases, and the programs of the last one. They are not part of this repository.
import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'

export const released = process.env['VARVE_RELEASED_DIR'] ?? join(import.meta.dirname, '../../../../../shared/released')
export const hasReleased = existsSync(released)
export const absent = 'VARVE_RELEASED_DIR names no folder with the files'

/** The names in a folder of the releases that match. Tests take their cases from here, so that a new release is run too. */
export const namesIn = (folder: string, pattern: RegExp): string[] =>
  hasReleased ? readdirSync(join(released, folder)).filter((name) => pattern.test(name)) : []
