// Tally: what the databases of a random test have been through. It shows that the test reaches the background work.
import type { Stats } from '../../../lib/index.ts'

export class Tally {
  flushes = 0
  compactions = 0
  collections = 0
  moves = 0
  reopens = 0
  crashes = 0
  levelsMost = 0

  /** Adds the statistics of a database before it is closed. */
  add(stats: Stats): void {
    const { flushes, compactions, collections, moves } = stats.background
    this.flushes += flushes
    this.compactions += compactions - collections
    this.collections += collections
    this.moves += moves
    this.noteLevels(stats)
  }

  noteLevels({ levels }: Stats): void {
    this.levelsMost = Math.max(this.levelsMost, levels.filter(({ tables }) => tables > 0).length)
  }
}
