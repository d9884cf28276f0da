// PFSELFTEST: adds elements to a sparse and a dense sketch, and checks both against plain registers and the true count.
import { setImmediate } from 'node:timers/promises'
import { errorReply, ok } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { estimateOf } from './estimate.ts'
import { ElementHash } from './hash.ts'
import { registerCount, Sketch } from './sketch.ts'

const elementCount = 100_000
const elementsPerTurn = 200
/** Six standard errors. */
const errorMax = (6 * 1.04) / Math.sqrt(registerCount)

async function faultOf(sparseBytesMax: number): Promise<string | undefined> {
  const [growing, dense] = [new Sketch(), new Sketch()]
  dense.makeDense()
  const [registers, hash] = [new Uint8Array(registerCount), new ElementHash()]
  for (let count = 1, checked = 1; count <= elementCount; count++) {
    const { index, rank } = hash.update(Buffer.from(`element ${count}`))
    registers[index] = Math.max(registers[index] as number, rank)
    for (const sketch of [growing, dense]) sketch.raise(index, rank, sparseBytesMax)
    if (count % elementsPerTurn === 0) await setImmediate()
    if (count < checked) continue
    checked *= 10
    if ([growing, dense].some((sketch) => Buffer.compare(new Sketch(sketch.value).registers(), registers) !== 0))
      return `the registers are wrong after ${count} elements`
    const estimate = Number(estimateOf(registers))
    if (Math.abs(estimate - count) > Math.ceil(errorMax * count))
      return `${count} elements are estimated as ${estimate}`
  }
  return undefined
}

export const pfselftest: Command = {
  name: 'PFSELFTEST',
  arity: 1,
  flags: ['admin'],
  group: 'hyperloglog',
  summary: 'Checks the encodings and the estimates of HyperLogLogs.',
  serve: async ({ server }) => {
    const fault = await faultOf(server.activity.sparseSketchBytesMax)
    return fault === undefined ? ok : errorReply(`TESTFAILED ${fault}`)
  }
}
