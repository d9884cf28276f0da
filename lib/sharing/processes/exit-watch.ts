// ExitWatch: tells the owner of a shared database that its program has run out of work, so that it can hand over.
//
// Node.js reports that by `beforeExit`, but not while the syncs and compactions for other processes keep the event loop
// busy. That case is inferred from the active resources. A wrong guess costs a takeover, so it is made only once.

import { onBeforeExit } from '../../base/before-exit.ts'
import type { Cancel } from '../../base/clock.ts'
import { Alarm } from '../../engine/tree/alarm.ts'

/** Counts that rise with the messages of this process, and with the writes of all. */
export interface Activity {
  readonly own: number
  readonly all: number
}

const checkMs = 1_000
/** The standard streams are listed although they keep no process alive. */
const streams = ['PipeWrap', 'TTYWrap']

const hasOtherWork = (): boolean =>
  process.connected === true || process.getActiveResourcesInfo().some((name) => !streams.includes(name))

export class ExitWatch {
  readonly #activity: () => Activity | undefined
  readonly #onExit: () => void
  readonly #stopListening: Cancel
  readonly #alarm = new Alarm(() => this.#check())
  #last: Activity | undefined

  /** `activity` returns undefined while the process is not the owner, or waits for an answer. */
  constructor(activity: () => Activity | undefined, onExit: () => void) {
    this.#activity = activity
    this.#onExit = onExit
    this.#stopListening = onBeforeExit(onExit)
  }

  checkSoon(): void {
    this.#alarm.set(checkMs)
  }

  #check(): void {
    const last = this.#last
    const now = this.#activity()
    this.#last = now
    const servesOthers = last !== undefined && now?.own === last.own && now.all > last.all
    if (!servesOthers || hasOtherWork()) return
    this.#alarm.end()
    this.#onExit()
  }

  close(): void {
    this.#alarm.end()
    this.#stopListening()
  }
}
