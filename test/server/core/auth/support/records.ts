// The records of users in memory, for tests without a database.
import type { SystemRecords } from '../../../../../server/core/store/store.ts'

/** The rules of a text, which are separated by spaces. */
export const rules = (text: string): Buffer[] => text.split(' ').map((rule) => Buffer.from(rule))

export const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')

/** Records in memory. */
export class Records implements SystemRecords {
  readonly kept: Map<string, unknown>

  constructor(kept = new Map<string, unknown>()) {
    this.kept = kept
  }

  async list(prefix: string): Promise<[string, unknown][]> {
    return [...this.kept].filter(([key]) => key.startsWith(prefix))
  }

  async put(key: string, value: unknown): Promise<void> {
    this.kept.set(key, JSON.parse(JSON.stringify(value)))
  }

  async del(key: string): Promise<void> {
    this.kept.delete(key)
  }
}

/** Records of a cluster member: other members change them too, and the member may be cut off from the cluster. */
export class MemberRecords extends Records {
  isAlone = false
  readonly elsewhere = new Records(this.kept)
  readonly #listeners: (() => void)[] = []
  #held: Promise<void> | undefined
  #letGo: () => void = () => undefined

  /** Delays the results of `list` until `letGo` is called. */
  hold(): void {
    this.#held = new Promise((resolve) => {
      this.#letGo = resolve
    })
  }

  letGo(): void {
    this.#letGo()
  }

  /** Tells this member that records changed. */
  tell(): void {
    for (const listener of this.#listeners) listener()
  }

  override async list(prefix: string): Promise<[string, unknown][]> {
    if (this.isAlone) throw new Error('nobody leads')
    const listed = await super.list(prefix)
    await this.#held
    return listed
  }

  listApplied(prefix: string): [string, unknown][] {
    return [...this.kept].filter(([key]) => key.startsWith(prefix))
  }

  onChange(listener: () => void): void {
    this.#listeners.push(listener)
  }
}
