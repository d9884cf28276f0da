// Tests the encoding of the statements that new nodes exchange.
import { describe, expect, test } from 'vitest'
import { decodeStatement, encodeStatement } from '../../../../../server/cluster/member/bootstrap/codec.ts'
import { TransportFault } from '../../../../../server/cluster/transport/fault.ts'
import { seedOf } from '../../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../../support/random.mjs'
import { World } from '../../support/bootstrap-world.ts'

describe('encoded statements', () => {
  test('survive encoding and decoding', () => {
    const world = new World({ data: ['b'] })
    const check = () => {
      for (const name of world.names) {
        const statement = world.node(name).statement()
        expect(decodeStatement(encodeStatement(statement))).toEqual(statement)
      }
    }
    check()
    world.settle()
    check()
  })

  test('of a node that refuses the cluster keep its fault', () => {
    const refused = new World({ data: ['a', 'b'] })
    refused.settle()
    const statement = refused.node('c').statement()
    expect(statement.fault).toBeDefined()
    expect(decodeStatement(encodeStatement(statement))).toEqual(statement)
  })

  test('throw only a TransportFault if they are damaged', () => {
    const { below } = drawsOf(randomOf(seedOf('statements')))
    const world = new World()
    world.settle()
    const bytes = encodeStatement(world.node('a').statement())
    let faults = 0
    for (let i = 0; i < 5_000; i++) {
      const damaged = Buffer.from(bytes)
      for (let n = 0; n <= below(4); n++) damaged[below(damaged.length)] = below(256)
      try {
        decodeStatement(damaged.subarray(0, below(2) === 0 ? damaged.length : below(damaged.length)))
      } catch (error) {
        expect(error).toBeInstanceOf(TransportFault)
        faults++
      }
    }
    expect(faults).toBeGreaterThan(1_000)
  })
})
