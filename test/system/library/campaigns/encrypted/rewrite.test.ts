// The n-th disk call of `changeKey` or `rewrite` fails, and the power may fail afterwards. Exactly one of the two keys must
// open the database, with all its data, and the repeated call must complete the work.
import { beforeAll, describe, expect, test } from 'vitest'
import native from '#native'
import type { VarveError } from '../../../../../lib/index.ts'
import { changeKeyIn, rewriteIn } from '../../../../../lib/repair/rewrite.ts'
import { failure, forEachCall, heal } from '../../../../lib/support/copies-world.ts'
import { auditNonces, keyA, keyB } from '../../../../lib/support/encryption.ts'
import {
  directory,
  type Files,
  filesOf,
  Machine,
  machineWith,
  useMachineTime
} from '../../../../lib/support/machine.ts'
import { become, contentOf, enter, entriesOf } from '../../../../lib/support/members.ts'
import { campaign, seedOf } from '../../../../support/campaign.ts'
import { marksIn } from '../../../../support/marks.ts'
import { drawsOf, randomOf } from '../../../../support/random.mjs'

type Key = Buffer | undefined

/** Tests one in `step` calls. */
const { step } = campaign('rewrite', { short: { step: 60 }, long: { step: 1 } })
const { below } = drawsOf(randomOf(seedOf('rewrite')))
const mark = 'a marked value'

auditNonces()
beforeAll(useMachineTime)

const rewrite = (machine: Machine, encryptionKey: Key, to: Key) =>
  rewriteIn(directory, { encryptionKey, newEncryptionKey: to ?? null }, machine.environment)

const standalone = {
  name: 'a database',
  inCi: ['decrypting', 'changeKey'],
  async fill(machine: Machine): Promise<void> {
    const options = { historyBytes: 1 << 20, compression: 'none', largeValueBytes: 500 } as const
    for (let round = 0; round < 3; round++) {
      const db = await machine.run(machine.open(options))
      for (let i = round; i < 12; i++) void db.put(`key${i}`, `${round} ${mark} `.repeat(5 * i))
      if (round < 2) await machine.run(db.flush())
      await machine.run(db.close())
    }
  },
  async stateOf(machine: Machine, encryptionKey: Key): Promise<unknown> {
    const db = await machine.run(machine.open({ encryptionKey }))
    const read = async () => {
      const changes = []
      for await (const change of db.changes({ since: 0, follow: false })) changes.push(change)
      return { entries: await db.iterator().all(), changes }
    }
    return machine.run(read().finally(() => db.close()))
  }
}

const member = {
  name: 'a member',
  inCi: ['encrypting'],
  async fill(machine: Machine): Promise<void> {
    await become(machine)
    const opened = await enter(machine)
    opened.keepFrom(1)
    opened.log.append(entriesOf(1, 1, 12, mark))
    // The later leader replaces the end of the log.
    opened.log.append(entriesOf(2, 10, 11, mark))
    opened.log.setHardState({ term: 2, vote: 3, commit: 8 })
    await machine.run(opened.log.sync())
    await machine.run(opened.apply(entriesOf(1, 1, 6, mark), { voters: [3, 7] }))
    await machine.run(opened.flush())
    await machine.run(opened.close())
  },
  async stateOf(machine: Machine, encryptionKey: Key): Promise<unknown> {
    const opened = await enter(machine, directory, { encryptionKey })
    const { identity, applied, log } = opened
    const entries = log.read(1, 1 << 20)?.map(({ index, term, payload }) => [index, term, payload.toString()])
    expect(entries).toHaveLength(11)
    const state = { identity, applied, hard: log.hardState, entries, content: await contentOf(machine, opened) }
    await machine.run(opened.close())
    return state
  }
}

const ways: readonly { name: string; from: Key; to: Key; call: typeof rewrite }[] = [
  { name: 'encrypting', from: undefined, to: keyA, call: rewrite },
  { name: 'decrypting', from: keyA, to: undefined, call: rewrite },
  { name: 'a new data key', from: keyA, to: keyB, call: rewrite },
  {
    name: 'changeKey',
    from: keyA,
    to: keyB,
    call: (machine) =>
      changeKeyIn(directory, { encryptionKey: keyA, newEncryptionKey: keyB }, machine.environment) as never
  }
]

describe.each([standalone, member])('$name', ({ inCi, fill, stateOf }) => {
  /** The state of a copy of the files; undefined if the key does not fit. */
  async function stateWith(files: Files, key: Key): Promise<unknown> {
    const copy = machineWith(files)
    const refused = (error: VarveError) => (error.code === 'VARVE_ENCRYPTION_KEY' ? undefined : Promise.reject(error))
    return stateOf(copy, key)
      .catch(refused)
      .finally(() => copy.release())
  }

  async function check({ from, to, call }: (typeof ways)[number]): Promise<void> {
    const first = new Machine(1)
    await fill(first)
    const wanted = await stateWith(await filesOf(first), undefined)
    if (from !== undefined) await first.run(rewrite(first, undefined, from))
    const files = await filesOf(first)
    first.release()
    const checkOneOpens = async (machine: Machine): Promise<void> => {
      const left = await filesOf(machine)
      expect([await stateWith(left, from), await stateWith(left, to)].filter(Boolean)).toEqual([wanted])
    }
    for (const errno of [5, 28]) {
      const fault = { name: '', errno, forever: errno === 5 }
      await forEachCall(
        fault,
        () => 1 + below(2 * step - 1),
        async (fail) => {
          const machine = machineWith(files)
          fail(machine)
          await failure(machine, () => call(machine, from, to))
          heal(machine)
          if (errno === 5 && below(2) === 0) {
            // The process is killed, and the power fails during the repeated call.
            native.memoryKill(machine.fs)
            native.memoryFaults(machine.fs, { atCall: 1 + below(150), forever: true })
            await failure(machine, () => call(machine, from, to))
            native.memoryFaults(machine.fs, null)
          }
          if (errno === 5) native.memoryCrash(machine.fs, below(2 ** 31))
          await checkOneOpens(machine)
          await machine.run(call(machine, from, to))
          native.memoryCrash(machine.fs, 0)
          const done = await filesOf(machine)
          expect(await stateWith(done, to)).toEqual(wanted)
          expect(done.has('KEY')).toBe(to !== undefined)
          expect(marksIn(Buffer.concat([...done.values()]), [mark])).toEqual(to === undefined ? [mark] : [])
          return machine
        }
      )
    }
  }

  for (const way of ways) test(way.name, { tags: inCi.includes(way.name) ? [] : 'long' }, () => check(way))
})
