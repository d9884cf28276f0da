// DirectoryApi: answers the calls of the console's page for a directory. They are those of ../api.ts that only read, and
// `index`. Its state has no figures of a process, because the directory does not know them.
import { VarveError } from '../../../../lib/index.ts'
import { Refusal } from '../../answer.ts'
import type { Fields } from '../request.ts'
import type { Follower } from './follower.ts'
import { descriptionOf, indexPageOf } from './indexes.ts'

const visitor = { role: 'read', mayWrite: false, hasCommandLine: false, hasIndexes: true, hasUsers: false }

export class DirectoryApi {
  readonly #follower: Follower

  constructor(follower: Follower) {
    this.#follower = follower
  }

  async call(name: string, fields: Fields): Promise<object> {
    this.#follower.watch()
    try {
      return await this.#answer(name, fields)
    } catch (error) {
      throw error instanceof VarveError ? new Refusal(503, error.message) : error
    }
  }

  async #answer(name: string, fields: Fields): Promise<object> {
    switch (name) {
      case 'state':
        return this.#state()
      case 'history':
        return this.#follower.history.columns(Number(fields['after']))
      case 'index':
        await this.#follower.catchUp()
        return this.#indexPage(fields)
      default:
        throw new Refusal(404, 'The console of a directory has no such call. It only reads.')
    }
  }

  #state(): object {
    const { path, observation, spaces, counts, history, fault, readMs, freeBytes } = this.#follower
    const ids = new Map(spaces.map(({ id, storedName }) => [storedName, id]))
    const indexes = observation
      .indexes()
      .map((index) => ({ space: ids.get(index.space), ...descriptionOf(index), ...counts.of(index.entries) }))
    return {
      title: path,
      visitor,
      problem: fault && `The directory cannot be read, so the page shows an earlier state. ${fault}`,
      directory: { isMember: observation.member !== undefined, fault, readMs, indexes },
      spaces: spaces.map(({ id, name, entries }) => ({ id, name, ...counts.of(entries) })),
      keyCount: counts.totalOf(spaces.map(({ entries }) => entries)),
      historyMs: history.lastMs,
      tree: { levels: observation.database.stats().levels, logBytes: observation.logBytes, disk: { freeBytes } }
    }
  }

  #indexPage(fields: Fields): Promise<object> {
    const { observation, spaces } = this.#follower
    const space = spaces.find(({ id }) => id === fields['space'])
    const index = observation.indexes().find((each) => each.space === space?.storedName && each.name === fields['name'])
    if (space === undefined || index === undefined) throw new Refusal(404, 'There is no such index.')
    return indexPageOf(observation.database, space.entries, index, fields)
  }
}
