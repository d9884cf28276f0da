// Reads in steps. Each call of the server does a bounded amount of work, so a search that finds little takes many.
import { setClock } from './controls.js'
import { call } from './shared.js'

/** A search pauses after this time, until the user asks for more. */
const searchMs = 10_000

/** Makes calls from the cursor `fields.from` on, as long as there is more and `take` returns true for their answers. */
export async function readInSteps(name, fields, take) {
  const endMs = performance.now() + searchMs
  for (let { from } = fields; ;) {
    const answer = await call(name, { ...fields, from })
    setClock(answer.nowMs)
    from = answer.next
    if (!take(answer) || from === undefined || performance.now() > endMs) return
  }
}
