// One start of a program of library.mjs, or its preparation. It writes the figures of its calls to the file `out`.

import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { Calls } from './calls.mjs'
import { libraryPrograms } from './library.mjs'
import { Probe } from './probe.mjs'

const { checkout, directory, path, name, step, start, out } = JSON.parse(process.argv[2])
const { open } = await import(pathToFileURL(join(checkout, 'dist', 'lib', 'index.js')).href)
const [program, calls] = [libraryPrograms[name], new Calls(new Probe(process.env.LD_PRELOAD, directory))]
const db = await calls.timed(() => open(path, program.options))
await program[step](db, calls, start)
await calls.closing(() => db.close())
writeFileSync(out, JSON.stringify(calls))
