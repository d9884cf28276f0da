#!/usr/bin/env node
// The program `varve`.
import { runProgram } from './cli/program.ts'
import { endQuietlyWithReader } from './tooling/terminal/output.ts'

// Data directories, backups and exports are private to the account that creates them.
process.umask(0o077)
endQuietlyWithReader()
process.exitCode = await runProgram(process.argv)
