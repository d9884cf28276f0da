// The child process of program.ts. It runs consecutive seeds until one fails, and announces each before it begins, so
// that the parent knows the seed of a crash.
import { pathToFileURL } from 'node:url'

/** @type {(message: import('./program.ts').Progress) => Promise<unknown>} */
const send = (message) => new Promise((resolve) => process.send(message, resolve))

/** @type {import('./program.ts').Seeds & { path: string, exportName: string, steps?: number }} */
const { path, exportName, steps, seedClass, start, end } = JSON.parse(process.argv[2])
const { [exportName]: run } = await import(pathToFileURL(path).href)
if (typeof run !== 'function') throw new Error(`The module exports no function ${exportName}.`)

let violation
for (let seed = start; seed < end && violation === undefined; seed++) {
  // The parent has ended if the message cannot be sent.
  if (await send({ seed, hasEnded: false })) break
  violation = (await run({ seed, steps, seedClass })).violation
  await send({ seed, hasEnded: true, violation })
}
// A mutant may leave threads or timers behind.
process.exit()
