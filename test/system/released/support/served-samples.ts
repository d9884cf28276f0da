// ServedSamples: copies of the samples of a release in one database, which servers of any version write and read.
import type { Release } from '../../../../scripts/support/releases.mjs'
import { serving } from '../../../../scripts/support/servers.mjs'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { spawnServer } from '../../../support/varve.ts'
import { built } from './builds.ts'
import { readSamples, writeSamples } from './samples.mjs'

interface Server {
  readonly port: number
}

export const serveAlone = (program: string, directory: string) =>
  serving(spawnServer(['--port', '0', '--data-dir', directory], { program }))

export class ServedSamples {
  readonly #release: Release
  readonly #prefixes: string[] = []
  #replies: unknown

  private constructor(release: Release) {
    this.#release = release
  }

  /** A server of the release writes the first copy into the directory. Its replies are the expected ones for all copies. */
  static async start(release: Release, directory: string): Promise<ServedSamples> {
    const samples = new ServedSamples(release)
    const server = await serveAlone((await built(release.version)).program, directory)
    await samples.write(server)
    samples.#replies = (await samples.read(server))[0]
    await server.end('SIGTERM')
    return samples
  }

  get expected(): unknown[] {
    return this.#prefixes.map(() => this.#replies)
  }

  /** Writes another copy. */
  async write({ port }: Server): Promise<void> {
    const prefix = `copy${this.#prefixes.length}_`
    await using wire = await Wire.connect({ host: '127.0.0.1', port })
    await writeSamples((args: string[]) => wire.call(...args), this.#release, prefix)
    this.#prefixes.push(prefix)
  }

  /** The replies for each copy. */
  async read({ port }: Server): Promise<unknown[]> {
    await using wire = await Wire.connect({ host: '127.0.0.1', port })
    const call = (args: string[]) => wire.call(...args)
    return await Promise.all(this.#prefixes.map((prefix) => readSamples(call, this.#release, prefix)))
  }
}
