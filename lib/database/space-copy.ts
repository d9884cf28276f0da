// Space.load of another space: copies its keys from a snapshot. Values go into an ordinary load. Collections are built
// under new ids as by the command COPY, so nothing else can write them. Their heads then replace what the keys hold, like
// puts, and the orphan GC removes the replaced subkeys.

import { checkSignal } from '../base/abort.ts'
import { invalid } from '../base/errors.ts'
import { checkOptions } from '../base/known-options.ts'
import type { Entry, PageRange, Steps } from '../base/source.ts'
import type { Encoding } from '../bytes/codec.ts'
import { type Encodings, encodingsOf } from '../bytes/encodings.ts'
import { finish } from '../collections/calls/running.ts'
import { LocalStore, sourceOf } from '../collections/calls/store.ts'
import { type AnyCollection, collectionOf, unsavedCopyOf } from '../collections/structures/any.ts'
import { Bitmap, copyOf } from '../collections/structures/bitmaps/bitmap.ts'
import { isPaged } from '../collections/structures/head.ts'
import { fetched, overValueAt } from '../collections/structures/store.ts'
import type { Components } from '../components/components.ts'
import { checkNotDropped, type KnownSpace } from '../engine/write/spaces/spaces.ts'
import type { StoredSource } from '../engine/write/workspace/stored-source.ts'
import { Workspace } from '../engine/write/workspace/workspace.ts'
import { limits } from '../options/options.ts'
import { ExclusiveWriter } from './exclusive-writes.ts'
import { EntryLoad } from './load.ts'
import type { LoadEntry, LoadOptions } from './space-options.ts'

interface Place {
  readonly components: Components
  readonly space: KnownSpace
  readonly encodings: Encodings
}

const pageLimits = { entriesMax: 256, bytesMax: 128 << 10 } as const

/** @internal */
export async function loadSpace(from: Place, to: Place, options: Pick<LoadOptions, 'signal'>): Promise<number> {
  checkOptions('The load of a space', options, ['signal'])
  if (from.components.directory === to.components.directory && from.space.name === to.space.name)
    throw invalid('A space cannot be loaded into itself.')
  checkEncodings(from.encodings, to.encodings)
  const bytes = encodingsOf({ keyEncoding: 'buffer', valueEncoding: 'buffer' }, to.components.settings)
  const load = new EntryLoad(to.components, to.space, bytes, options)
  const copy = new SpaceCopy(from, to, options.signal)
  const entries = copy.run()
  try {
    return (await load.run(entries)) + copy.collections
  } finally {
    // An aborted load does not wait for its source, but this one writes. It ends at its next check.
    await entries.return(undefined)
    copy.close()
  }
}

/** The copy has the stored bytes, so both spaces must read them alike, unless one of them takes bytes as they are. */
function checkEncodings(from: Encodings, to: Encodings): void {
  const isBytes = ({ kind }: Encoding): boolean => kind === 'buffer' || kind === 'view'
  for (const option of ['keyEncoding', 'valueEncoding'] as const) {
    if (from[option].name === to[option].name || isBytes(from[option]) || isBytes(to[option])) continue
    throw invalid(
      `load copies the stored bytes of a space, but the ${option} is '${from[option].name}' in the source and '${to[option].name}' in the target. Give both the same ${option}. To convert the values, without expiries and collections, call load(source.iterator()).`
    )
  }
}

class SpaceCopy {
  collections = 0
  readonly #fromId: number
  readonly #to: Place
  readonly #signal: AbortSignal | undefined
  readonly #source: StoredSource
  readonly #store: LocalStore
  #writer: ExclusiveWriter | undefined

  constructor({ components, space }: Place, to: Place, signal: AbortSignal | undefined) {
    components.checkOpen()
    checkNotDropped(space)
    this.#to = to
    this.#signal = signal
    this.#source = sourceOf(components, components.snapshot(loadSpace))
    // Outside of the owner, taking the snapshot may give the space its stored id.
    this.#fromId = space.id
    this.#store = new LocalStore(components, space, new Workspace(this.#source))
  }

  /** Stores the collections, and yields the values. */
  async *run(): AsyncGenerator<LoadEntry<Buffer, Buffer>> {
    const source = this.#source
    const id = this.#fromId
    for (let range: PageRange | undefined = { values: false, collections: true }; range !== undefined;) {
      const asked: PageRange = range
      const page = await this.#finish(fetched(this.#store, () => source.page(id, asked, pageLimits)))
      for (const [key] of page.entries) {
        const entry = await this.#finish(fetched(this.#store, () => source.get(id, key, true)))
        if (entry?.isTyped === true) await this.#storeCollection(key, entry)
        else if (entry !== undefined) yield [key, entry.value, { expiresAt: entry.expiresAt }]
      }
      range = page.rest
    }
    await this.#writer?.commit()
  }

  close(): void {
    this.#source.close()
    this.#writer?.close()
  }

  async #storeCollection(key: Buffer, head: Entry): Promise<void> {
    const { components, space } = this.#to
    this.#check()
    const writer = this.#writer ?? this.#openWriter()
    const target = writer.storeOf(space.name)
    const resumeOrphanGc = components.orphanGc.pause()
    try {
      const { batch } = writer
      const steps = this.#copy(key, head, target)
      await this.#finish(steps, target)
      // If parts are stored already, the head has to follow before the orphan GC goes on.
      const isFull = batch.operations >= limits.slicedOperations || batch.payloadBytes >= limits.slicedBytes
      if (writer.batch !== batch || isFull) await writer.commit()
    } finally {
      resumeOrphanGc()
    }
    this.collections++
    await components.turn.spend(10)
  }

  #openWriter(): ExclusiveWriter {
    const { components } = this.#to
    this.#writer = new ExclusiveWriter(components, () => this.#check())
    this.#writer.readsHeads = false
    // Only the owner can pause the orphan GC.
    this.#writer.storesParts = components.recovered.lock !== undefined
    return this.#writer
  }

  *#copy(key: Buffer, head: Entry, target: LocalStore): Steps<void> {
    const store = this.#store
    if (isPaged(head)) return yield* (yield* copyOf(new Bitmap(store, key, head), target, key)).save()
    const original = (yield* fetched(store, () => collectionOf(store, key, head))) as AnyCollection
    const copy = yield* unsavedCopyOf(original, target, key)
    copy.overValue = yield* fetched(target, () => overValueAt(target, key))
    yield* copy.saveInSlices()
  }

  /** Returns a promise only if the steps have to wait. */
  #finish<Result>(steps: Steps<Result>, store = this.#store): Result | Promise<Result> {
    const step = steps.next()
    if (step.done === true) return step.value
    return finish(store, this.#to.components.turn, steps, step, () => {
      this.#check()
      // Each pause also ends the slice of the source.
      this.#store.units = 0
    })
  }

  #check(): void {
    this.#to.components.checkWritable()
    checkNotDropped(this.#to.space)
    checkSignal('The load', this.#signal)
  }
}
