// The open mode of a database that holds the lock of its directory, and so needs no other thread or process.

import { VarveError } from '../base/errors.ts'
import { History } from '../changes/history.ts'
import { LocalSource } from '../changes/source.ts'
import { CollectionCalls } from '../collections/calls/calls.ts'
import { isDiskFault, isTransientIoError, Retry } from '../disk/retries.ts'
import { Pins, type Point } from '../engine/read/pins.ts'
import { Conditional } from '../engine/write/conditional.ts'
import { Spaces } from '../engine/write/spaces/spaces.ts'
import { Transactions } from '../engine/write/transactions/transactions.ts'
import { Writer } from '../engine/write/writer.ts'
import { SpaceCaches } from '../eviction/space-caches.ts'
import { IndexedSpace } from '../indexes/local/indexed-space.ts'
import type { Components } from './components.ts'
import { LocalAdmin } from './local-admin.ts'
import type { AccessRules, Factories, OpenMode } from './open-mode.ts'

export function localMode(components: Components): OpenMode {
  return {
    factories: localFactories(components),
    access: new LocalAccess(components),
    admin: new LocalAdmin(components),
    load: () => load(components)
  }
}

export function localFactories(components: Components): Factories {
  return {
    pins: (options) => new Pins(options),
    writer: (context) => new Writer(context, components.installer),
    spaces: (context) => new Spaces(context),
    conditional: (context) => new Conditional(context),
    transactions: (context) => new Transactions(context),
    collections: () => new CollectionCalls(components),
    caches: () => new SpaceCaches(components),
    history: () => new History(components),
    changeSource: () => new LocalSource(components.history)
  }
}

// With a bad sector under the names, the default space can still be read. But a write would bypass its unknown indexes,
// which would be wrong once the sector can be read again.
async function load(components: Components): Promise<void> {
  try {
    await loadCatalog(components)
  } catch (error) {
    const { spaces, damage, settings } = components
    if (!isDiskFault(error) || spaces.isLoaded) throw error
    await damage.checked()
    if (!damage.hasBadPlace) throw error
    if (!settings.readOnly) throw unreadableNamesError(error as VarveError)
    const retry: Retry = new Retry(components, () => {
      loadCatalog(components, !spaces.isLoaded).catch((again) => isTransientIoError(again) && retry.schedule())
    })
    retry.schedule()
  }
}

function unreadableNamesError({ message, cause, file, offset }: VarveError): VarveError {
  const text = `The names of the spaces and indexes cannot be read: ${message}. Open the database with readOnly to read its default space, or restore a backup.`
  return new VarveError('VARVE_IO_ERROR', text, { cause, file, offset })
}

async function loadCatalog(components: Components, needsNames = true): Promise<void> {
  if (needsNames) await components.spaces.load()
  if (components.spaces.isLoaded) components.spaceCompressions.prune(components.spaces)
  if (components.recovered.version.member === undefined) await IndexedSpace.load(components)
}

class LocalAccess implements AccessRules {
  readonly #components: Components

  constructor(components: Components) {
    this.#components = components
  }

  beforeRead(): void {
    this.#components.checkNotClosed()
  }

  beforeWrite(): void {
    this.#components.checkNotClosed()
  }

  checkNotAttached(): void {}

  now(): Point {
    const { writer, time } = this.#components
    return { sequence: writer.lastSequence(), timeMs: time.now() }
  }

  get viewNumber(): number {
    return this.#components.tree.viewNumber
  }
}
