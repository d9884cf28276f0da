// The steps that copy, replace or repair the directory, with the library or with the command line.

import { readFileSync, writeFileSync } from 'node:fs'
import { restoreIn } from '../../../../lib/backup/copies/restore.ts'
import { repair } from '../../../../lib/index.ts'
import { keyOption } from '../../../../lib/options/values.ts'
import { repairIn } from '../../../../lib/repair/repair.ts'
import { run } from '../../../server/cli/support/in-process.ts'
import { levelIn, stateOf } from '../../../support/other-stores.ts'
import { hashSpace } from './hashes.ts'
import type { Image } from './host.ts'
import type { Mirror } from './mirror.ts'
import {
  applied,
  entryOf,
  functionIndexes,
  lineOf,
  liveIn,
  type Operation,
  type State,
  type Stored,
  spaceIn
} from './model.ts'
import { check, checkSame, codeOf } from './promises.ts'
import type { World } from './world.ts'
import { someEntry, someKey, someSpace, textOf } from './writes.ts'

/** What the database was when a copy was made. */
interface Moment {
  readonly state: State
  readonly stored: Stored
  readonly encryptionKey: Buffer | undefined
  /** The positions after which feeds must continue in the copy. */
  readonly valid: ReadonlyMap<Mirror, Mirror['since']>
}

export type User = 'library' | 'command line'

export class Copies {
  readonly #world: World
  #repository: string
  readonly #backups: (Moment & { readonly id: number })[] = []
  #checkpoint: (Moment & { readonly path: string }) | undefined
  #image: (Moment & { readonly image: Image }) | undefined

  constructor(world: World) {
    this.#world = world
    this.#repository = world.host.newPath()
  }

  /** `sequence`: the only position that the copy knows. */
  #moment(sequence?: number): Moment {
    const { state, stored, encryptionKey, mirrors } = this.#world
    const known = mirrors.filter((one) => one.excuse === undefined && one.position === (sequence ?? one.position))
    return { state, stored, encryptionKey, valid: new Map(known.map((one) => [one, one.since])) }
  }

  /** REQUIRES: the database is closed. */
  async #continueWith(path: string, { state, stored, encryptionKey, valid }: Moment, excuse: string): Promise<void> {
    const world = this.#world
    Object.assign(world, { path, state, stored, encryptionKey })
    for (const mirror of world.mirrors) mirror.excuse = valid.get(mirror) === mirror.since ? undefined : excuse
    await world.open()
  }

  async #varve(args: readonly string[], codes = [0]): Promise<string> {
    this.#world.tell(`varve ${args.join(' ')}`)
    const ended = await this.#world.host.really(() => run(args))
    check(
      'a tool does its work',
      codes.includes(ended.code ?? -1),
      `It ends with ${ended.code}: ${ended.stdout}${ended.stderr}`
    )
    this.#world.count(`varve ${args[0]}`)
    return ended.stdout
  }

  /** Closes the database, lets a tool use its real directory, and opens it again. */
  async #withTool<Result>(use: (directory: string) => Promise<Result>): Promise<Result> {
    const world = this.#world
    const { host } = world
    // After a kill, the tool has to recover the directory.
    await (world.below(3) === 0 ? host.run(world.db.del('absent')).then(() => world.crash('kill')) : world.close())
    const directory = host.realPath(await host.imageOf(world.path))
    const result = await use(directory)
    world.path = await host.takeBack(directory)
    await world.open()
    return result
  }

  async backup(user: User): Promise<void> {
    const { host, db } = this.#world
    const byTool = async (directory: string): Promise<{ id: number; sequence: number }> => {
      const repository = host.realPath(this.#backups.length > 0 ? await host.imageOf(this.#repository) : undefined)
      const made = await this.#varve(['backup', directory, repository, '--keep', '3', '--json'])
      await this.#varve(['verify', repository])
      this.#repository = await host.takeBack(repository)
      this.#backups.splice(0, this.#backups.length - 2)
      return JSON.parse(made)
    }
    const { id, sequence } = await (user === 'library' ? host.run(db.backup(this.#repository)) : this.#withTool(byTool))
    this.#backups.push({ id, ...this.#moment(sequence) })
  }

  async restore(user: User): Promise<void> {
    const world = this.#world
    const { host } = world
    if (this.#backups.length === 0) await this.backup('library')
    const backup = world.oneOf(this.#backups.slice(-3))
    await world.close()
    let path = user === 'library' ? host.newPath() : host.realPath()
    world.tell(`restore backup ${backup.id}`)
    if (user === 'library')
      await host.run(
        restoreIn(this.#repository, path, { backup: backup.id, ...world.restoreKeys }, host.machine.environment)
      )
    else {
      await this.#varve([
        'restore',
        host.realPath(await host.imageOf(this.#repository)),
        path,
        '--backup',
        `${backup.id}`
      ])
      path = await host.takeBack(path)
    }
    await this.#continueWith(path, { ...backup, encryptionKey: world.encryptionKey }, 'a restore')
  }

  async checkpoint(user: User): Promise<void> {
    const { host, db } = this.#world
    let path = host.newPath()
    const byTool = async (directory: string): Promise<{ sequence: number }> => {
      const target = host.realPath()
      const made = await this.#varve(['checkpoint', directory, target, '--json'])
      path = await host.takeBack(target)
      return JSON.parse(made)
    }
    const { sequence } = await (user === 'library' ? host.run(db.checkpoint(path)) : this.#withTool(byTool))
    this.#checkpoint = { path, ...this.#moment(sequence) }
  }

  async useCheckpoint(): Promise<void> {
    if (this.#checkpoint === undefined) await this.checkpoint('library')
    const checkpoint = this.#checkpoint as Moment & { path: string }
    this.#checkpoint = undefined
    await this.#world.close()
    await this.#continueWith(checkpoint.path, checkpoint, 'a checkpoint')
  }

  /** Copies the files without varve, or goes back to such a copy. */
  async copyFiles(): Promise<void> {
    const world = this.#world
    const copy = this.#image
    await world.close()
    this.#image = copy === undefined ? { image: await world.host.imageOf(world.path), ...this.#moment() } : undefined
    if (copy === undefined) return world.open()
    world.count('the files are replaced by an older copy')
    // A sequence does not reveal this, so the operator lets such consumers start over.
    for (const mirror of world.mirrors) {
      if (mirror.plan.keeps === 'sequence' && copy.valid.get(mirror) !== mirror.since) mirror.since = undefined
    }
    await this.#continueWith(await world.host.place(copy.image), copy, 'an older copy')
  }

  /** Repairs a damage that loses no entry. */
  async repair(user: User): Promise<void> {
    const world = this.#world
    const { host } = world
    await world.close()
    const lost = world.oneOf(['CURRENT', 'MANIFEST'])
    world.tell(`remove ${lost}`)
    const image = new Map(
      [...(await host.imageOf(world.path))].filter(([name]) => !new RegExp(`^(${lost}|lost/)`).test(name))
    )
    if (user === 'library') {
      world.path = await host.place(image)
      await host.run(repairIn(world.path, keyOption(world.encryptionKey), host.machine.environment))
    } else {
      const directory = host.realPath(image)
      // Without a manifest, the sequences that a restore has skipped may be reported as lost writes.
      await this.#varve(['repair', directory], lost === 'CURRENT' ? [0] : [0, 4])
      world.path = await host.takeBack(directory)
    }
    world.excuseAll('a repair')
    if (lost === 'CURRENT') return world.open()
    // The stored options were in the manifest.
    world.state = new Map([...world.state].map(([name, space]) => [name, { ...space, compression: undefined }]))
    await world.open(world.stored)
  }

  compact(): Promise<unknown> {
    return this.#withTool(async (directory) => {
      await this.#varve(['compact', directory])
      await this.#varve(['verify', directory])
    })
  }

  /** Imports some entries without the indexes by function, and exports their space. */
  importAndExport(): Promise<void> {
    const world = this.#world
    const space = someSpace(world)
    const keys = new Set(Array.from({ length: 4 }, () => someKey(world)))
    const puts = [...keys].map(
      (key) => ({ type: 'put', space, key, entry: someEntry(world, space) }) satisfies Operation
    )
    return this.#withTool(async (directory) => {
      const [input, output] = [`${directory}-in.jsonl`, `${directory}-out.jsonl`]
      const place = ['--dir', directory, ...(space === '' ? [] : ['--space', space])]
      const lines = puts.map(({ key, entry }) => JSON.stringify({ key, value: entry.text, expiresAt: entry.expiresAt }))
      writeFileSync(input, lines.join('\n'))
      world.tell(puts.map(textOf).join(', '))
      const next = applied(world.state, puts)
      const { indexes } = spaceIn(world.state, space)
      const lacksFunction = functionIndexes.some(({ name, unique }) => unique && indexes.includes(name))
      const isRefused = lacksFunction || world.refuses(next)
      await this.#varve(['import', input, ...place], [isRefused ? 1 : 0])
      if (!isRefused) world.state = next
      if (world.state.has(hashSpace)) {
        // The next open compares the hashes, which have replaced themselves.
        const file = `${directory}-hashes.${world.oneOf(['jsonl', 'rdb'])}`
        for (const verb of ['export', 'import'])
          await this.#varve([verb, file, '--dir', directory, '--space', hashSpace])
      }
      if (!world.state.has(space)) return
      await this.#varve(['export', output, ...place, ...(space === '' ? ['--db', '0'] : [])])
      const exported = readFileSync(output, 'utf8').split('\n').filter(Boolean)
      const found = exported
        .map((line) => JSON.parse(line))
        .map((one) => lineOf([one.key, entryOf(one.value, one.expiresAt)]))
      checkSame('a tool does its work', 'The export', found, liveIn(world.state, space).map(lineOf))
    })
  }

  /** An operator names the directory of LevelDB by mistake. */
  mistakeDirectory(): Promise<void> {
    const { host } = this.#world
    return this.#withTool(async (directory) => {
      const level = await levelIn(host.realPath())
      const before = JSON.stringify(stateOf(level))
      const code = await host.really(() => repair(level).then(() => 'no error', codeOf))
      check('another store stays unchanged', code === 'VARVE_OTHER_STORE', `The repair of LevelDB ends with ${code}.`)
      for (const args of [['repair'], ['compact'], ['checkpoint', directory], ['backup', directory]]) {
        const { stderr } = await host.really(() => run([...args, level]))
        check('another store stays unchanged', stderr.includes('LevelDB'), `varve ${args[0]} prints: ${stderr}`)
      }
      check('another store stays unchanged', JSON.stringify(stateOf(level)) === before, 'Its files have changed.')
    })
  }
}
