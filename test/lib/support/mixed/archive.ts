// The steps of the archive and of the clock. The database keeps its archive through the other steps, until one of them
// replaces its directory.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { openIn } from '../../../../lib/database/open.ts'
import { type OpenOptions, open, type RestoreOptions, restore } from '../../../../lib/index.ts'
import { keyOption } from '../../../../lib/options/values.ts'
import { resetTimeIn } from '../../../../lib/repair/reset-time.ts'
import { liveIn, type State, withoutExpired } from './model.ts'
import { check } from './promises.ts'
import type { World } from './world.ts'
import { burst, someOperation, someSpace, write } from './writes.ts'

interface Moment {
  readonly time: number
  readonly sequence: number
  readonly state: State
}

const promised = 'an archive restores its moments'
const stepMs = 1500
const kept = { keepMs: Number.POSITIVE_INFINITY }

export class Archiving {
  readonly #world: World
  /** The paths of the archive and of its database. */
  #place = ''
  #directory = ''
  #moments: Moment[] = []
  #hasJumped = false
  /** How far the writer's clock is behind the host's date, by which the model expires entries. */
  #behindMs = 0
  readonly #clock = (): number => this.#world.host.nowMs - this.#behindMs

  constructor(world: World) {
    this.#world = world
    world.moreOptions = () => this.#options()
  }

  async #options(): Promise<OpenOptions> {
    const { host, path } = this.#world
    if (path !== this.#directory) return {}
    // Files in memory do not age, so the leases of a killed writer would never run out.
    for (const lease of await this.#objectsIn('locks')) await host.run(host.disk.unlink(lease))
    return { archive: { url: `file://${this.#place}`, ...kept }, clock: this.#clock }
  }

  async #objectsIn(folder: string): Promise<string[]> {
    const { host } = this.#world
    const names = await host.run(host.disk.list(`${this.#place}/${folder}`).catch(() => []))
    return names.sort().map((name) => `${this.#place}/${folder}/${name}`)
  }

  async #attach(): Promise<void> {
    const world = this.#world
    if (world.path !== this.#directory) {
      this.#place = world.host.newPath()
      this.#directory = world.path
      this.#moments = []
      this.#hasJumped = false
      await this.#restart()
    }
    await this.#upload()
  }

  #upload(): Promise<void> {
    return this.#world.host.run(this.#world.db.flushArchive())
  }

  async #restart(): Promise<void> {
    await this.#world.close()
    await this.#world.open()
  }

  /** Writes, and notes the state before the clock moves on. */
  async #write(): Promise<Moment> {
    const world = this.#world
    // A unique index may refuse the whole burst, but some record has to carry this time.
    await world.host.run(Promise.all([this.#burst(), write(world, [{ type: 'del', space: '', key: 'absent' }])]))
    const moment = { time: this.#clock(), sequence: world.db.stats().log.lastSequence, state: world.state }
    world.tell(`the moment ${moment.time} has the sequence ${moment.sequence}`)
    this.#moments.push(moment)
    if (this.#behindMs > 0) this.#behindMs -= stepMs
    else world.host.nowMs += stepMs
    return moment
  }

  // While the clock is behind, the time of expiry also depends on the timers, which the model does not know. So no
  // entry expires meanwhile.
  #burst(): Promise<unknown> {
    const world = this.#world
    if (this.#behindMs === 0) return burst(world)
    const operations = Array.from({ length: 8 }, () => someOperation(world, someSpace(world)))
    const lasting = operations.filter((one) => one.type !== 'put' || one.entry.expiresAt === undefined)
    return Promise.all(lasting.map((one) => write(world, [one])))
  }

  async flush(): Promise<void> {
    await this.#attach()
    await this.#write()
    await this.#upload()
  }

  async restore(by: 'time' | 'sequence'): Promise<void> {
    await this.flush()
    const moment = this.#world.oneOf(this.#moments)
    await this.#write()
    await this.#check({ [by]: moment[by] }, moment.state)
  }

  /** The kill leaves the archive as it was when `flushArchive` resolved. */
  async #check(asked: RestoreOptions, state: State): Promise<void> {
    const world = this.#world
    const { host } = world
    await this.#upload()
    await world.crash('kill')
    world.tell(`restore ${JSON.stringify(asked)} of ${this.#place}`)
    const [archive, target] = [host.realPath(await host.imageOf(this.#place)), host.realPath()]
    const failure = await host.really(() =>
      restore(archive, target, { ...asked, ...world.restoreKeys }).then(() => undefined, String)
    )
    const isAfterJump = this.#hasJumped && asked.time !== undefined
    check(promised, failure === undefined || (isAfterJump && failure.includes('has jumped')), `${failure}`)
    if (isAfterJump) world.count(`a time is ${failure === undefined ? 'restored' : 'refused'} after a jump`)
    if (failure === undefined) {
      const options = { readOnly: true, valueEncoding: 'json', ...keyOption(world.encryptionKey) } as const
      const copy = await host.run(
        openIn<string, unknown>(await host.takeBack(target), options, host.machine.environment)
      )
      await world.checkData(promised, copy, state).finally(() => host.run(copy.close()))
    }
    await world.open()
  }

  async loseDisk(): Promise<void> {
    const world = this.#world
    const { host } = world
    await this.#attach()
    // A restore has the stored options of its base.
    await host.run(world.db.backupToArchive())
    await this.flush()
    await world.crash('kill')
    const [place, directory] = [host.realPath(await host.imageOf(this.#place)), host.realPath()]
    const archive = { url: pathToFileURL(place).href, restoreIfMissing: true, closeTimeoutMs: 600_000, ...kept }
    rmSync(join(place, 'locks'), { recursive: true, force: true })
    await host.really(async () =>
      (
        await open(directory, { archive, clock: this.#clock, logger: world.logger, ...keyOption(world.encryptionKey) })
      ).close()
    )
    this.#place = await host.takeBack(place)
    world.path = this.#directory = await host.takeBack(directory)
    world.excuseAll('a restore')
    await world.open()
  }

  async loseObjects(): Promise<void> {
    const world = this.#world
    await this.flush()
    await world.host.run(world.db.backupToArchive())
    await this.#restart()
    await this.flush()
    for (const folder of world.oneOf([['tables'], ['log'], ['backups'], ['tables', 'log', 'backups']])) {
      const lost = (await this.#objectsIn(folder)).slice(world.oneOf([0, -1]))
      world.tell(`remove ${lost}`)
      for (const path of lost) await world.host.run(world.host.disk.unlink(path))
    }
    await this.#write()
    this.#moments = []
    await this.#check({}, world.state)
  }

  /** The clock goes ahead and is corrected, or goes back. At the end it has caught up with the time of expiry. */
  async jump(direction: 'ahead' | 'back'): Promise<void> {
    const world = this.#world
    const ms = world.oneOf([20 * 60_000, 86_400_000])
    await this.flush()
    const entries = [...world.state.keys()].flatMap((space) => liveIn(world.state, space))
    world.moveDate(Math.max(0, ...entries.map(([, { expiresAt = 0 }]) => expiresAt - world.host.nowMs)))
    world.tell(`the clock jumps ${direction} by ${ms} ms`)
    this.#hasJumped = true
    if (direction === 'ahead') world.host.nowMs += ms
    await world.host.run(write(world, [{ type: 'del', space: '', key: 'absent' }]))
    this.#behindMs = ms
    await this.#write()
    await world.oneOf([() => this.#upload(), () => this.#restart(), () => this.loseDisk()])()
    const moment = await this.#write()
    await this.#write()
    await this.#check({ time: moment.time }, moment.state)
    this.#behindMs = 0
    for (let leadMs = this.#leadMs(); leadMs > 0; leadMs = this.#leadMs()) world.moveDate(leadMs)
  }

  #leadMs(): number {
    using snapshot = this.#world.db.snapshot()
    return snapshot.timeMs - this.#world.host.nowMs
  }

  /** The database runs with a date in the future. What has expired then must not come back when its time is reset. */
  async resetTime(): Promise<void> {
    const world = this.#world
    const { host } = world
    const ms = world.oneOf([20 * 60_000, 86_400_000])
    await this.flush()
    world.moveDate(ms)
    this.#hasJumped = true
    await host.run(Promise.all([burst(world), write(world, [{ type: 'del', space: '', key: 'absent' }])]))
    await (world.below(2) === 0 ? world.close() : world.crash('kill'))
    world.state = withoutExpired(world.state)
    world.tell('the date is corrected')
    host.nowMs -= ms
    const { aheadMs } = await host.run(
      resetTimeIn(world.path, keyOption(world.encryptionKey), host.machine.environment)
    )
    check('a tool does its work', aheadMs === ms, `resetTime finds the time ${aheadMs} ms ahead instead of ${ms} ms.`)
    world.excuseAll('a reset of the time')
    await world.open()
    // The archive continues with a new base.
    await this.#upload()
    const moment = await this.#write()
    await this.#write()
    await this.#check({ sequence: moment.sequence }, moment.state)
  }
}
