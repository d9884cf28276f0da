// ClientStore: implements the `BasicStore` interface of the server over a remote server, for gateways, tools and tests.
//
// 1. Writes and decisions are grouped in the order of their calls; each group is one APPLY.
// 2. When a connection is lost, sent writes reject with OUTCOME_UNKNOWN. Only reads are sent again.
// 3. `pin` does not pin a snapshot: each page shows the state at the moment when it is read.
import type {
  BasicStore,
  Decision,
  Entry,
  Key,
  PageLimits,
  Pinned,
  Range,
  StoreOperation,
  StoreStatus,
  WriteOptions
} from '../core/store/store.ts'
import type { Client } from './client.ts'
import type { Send } from './decide.ts'
import { type Page, pageOf } from './pages.ts'
import { Writes } from './writes.ts'

type BufferClient = Client<Buffer, Buffer>

const timeoutMs = 30_000

export class ClientStore implements BasicStore {
  readonly #client: BufferClient
  readonly #writes: Writes
  #status: StoreStatus
  #isAsking = false

  private constructor(client: BufferClient, status: StoreStatus) {
    this.#client = client
    this.#status = status
    this.#writes = new Writes({ send: client.send, monotonicMs: () => performance.now(), timeoutMs })
  }

  /** Makes a store from a client whose keys and values are Buffers. The store closes the client. */
  static async over(client: BufferClient): Promise<ClientStore> {
    return new ClientStore(client, statusOf(await client.status()))
  }

  getMany(keys: readonly Key[]): Promise<readonly (Uint8Array | undefined)[]> {
    return this.#client.getMany(keys)
  }

  getEntries(keys: readonly Key[]): Promise<readonly (Entry | undefined)[]> {
    return this.#client.getEntries(keys)
  }

  write(operations: readonly StoreOperation[], { sync = false }: WriteOptions = {}): Promise<void> {
    return this.#writes.write(operations, sync)
  }

  decide<Result>(decision: Decision<Result>, { sync = false }: WriteOptions = {}): Promise<Result> {
    return this.#writes.decide(decision, sync)
  }

  pin(): Pinned {
    return new Unpinned(this.#client.send)
  }

  /** Returns the last known status, and requests a new one in the background. */
  status(): StoreStatus {
    if (!this.#isAsking) {
      this.#isAsking = true
      void this.#client
        .status()
        .then(
          (status) => {
            this.#status = statusOf(status)
          },
          () => {}
        )
        .finally(() => {
          this.#isAsking = false
        })
    }
    return this.#status
  }

  async close(): Promise<void> {
    await this.#writes.idle()
    await this.#client.close()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }
}

class Unpinned implements Pinned {
  readonly #send: Send

  constructor(send: Send) {
    this.#send = send
  }

  async page(
    { reverse = false, values = true, ...range }: Range & { readonly reverse?: boolean; readonly values?: boolean },
    { entriesMax, bytesMax }: PageLimits
  ): Promise<readonly (readonly [Buffer, Buffer])[]> {
    const found: (readonly [Buffer, Buffer])[] = []
    let bytes = 0
    let rest: Range | undefined = range.lt?.length === 0 ? undefined : range
    // The server may return less than the limits allow, so several pages may be needed.
    while (rest !== undefined && found.length < entriesMax && bytes < bytesMax) {
      const limits = { count: entriesMax - found.length, bytes: bytesMax - bytes }
      const page: Page = await pageOf(this.#send, rest, { reverse, values, ...limits })
      for (const entry of page.entries) {
        found.push(entry)
        bytes += entry[0].length + entry[1].length
      }
      rest = page.rest
    }
    return found
  }

  async close(): Promise<void> {}
}

const statusOf = ({ role, term, commitIndex }: StoreStatus): StoreStatus => ({ role, term, commitIndex })
