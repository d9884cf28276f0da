// Feed: the connection to one master as its replica. It puts the stream into a spool, acknowledges what the target has
// stored, and continues at the next byte after a broken connection or a failover.

import { ReplyError } from '../../../../base/protocol/resp-replies.ts'
import { isTemporary, temporaryExit } from '../../../../cli/connection/retry.ts'
import { exit, exitCodes, isExit } from '../../../../cli/terminal/exit.ts'
import { Download } from '../download.ts'
import { Lost, SourceConnection } from '../live/connection.ts'
import { headOf, introduce, isUnlinked, receive } from '../live/replica.ts'
import { type Attempt, Restart, reconnectMs } from './attempt.ts'
import type { Display } from './display.ts'
import { canContinue, type Master, type Masters, withoutFollow } from './masters.ts'
import { Spool } from './spool.ts'

export interface SourceContext {
  readonly attempt: Attempt
  readonly masters: Masters
  readonly display: Display
  /** For temporary files. */
  readonly directory: string
}

export const backlogGone = 'the backlog of the source does not reach back to the last write that was imported'
export const slotsMoved = 'slots of the source have moved'

const acknowledgeMs = 100

export class Feed {
  readonly spool: Spool
  master: Master
  id = ''
  readonly startMs: number = performance.now()
  /** The offset of the last byte that was received. */
  offset = 0
  /** What it acknowledges. WAIT and a shutdown of the source rely on it. */
  storedOffset: () => number = () => 0
  readonly #context: SourceContext
  #connection: SourceConnection | undefined

  constructor(master: Master, context: SourceContext) {
    this.master = master
    this.#context = context
    this.spool = new Spool(context.directory)
    context.attempt.onEnd(() => {
      this.disconnect()
      this.spool.close()
    })
  }

  /** Stores a snapshot, and returns its offset. */
  async beginWithSnapshot(path: string): Promise<number> {
    const connection = await this.#connect()
    const onResync = (id: string, offset: number): void => {
      this.id = id
      this.offset = offset
    }
    const head = await headOf(connection, ['PSYNC', '?', '-1'], onResync).catch((error: unknown) => {
      // This is how some proxies refuse a command.
      if (error instanceof Lost && !error.isSilence && this.id === '') return new ReplyError(error.reason)
      throw error
    })
    if (head instanceof ReplyError) throw refusal(connection, head)
    if (this.id === '') throw refusal(connection, new ReplyError('its snapshot has no offset'))
    using download = new Download(path)
    await receive(connection, head, download)
    const { offset } = this
    this.#context.attempt.spawn(() => this.#run())
    return offset
  }

  async beginAt(id: string, offset: number): Promise<void> {
    this.id = id
    this.offset = offset
    await this.#continue()
    this.#context.attempt.spawn(() => this.#run())
  }

  /** Unless the attempt has ended, the feed then looks for its master again. */
  disconnect(): void {
    this.#connection?.close()
  }

  async #connect(): Promise<SourceConnection> {
    this.disconnect()
    const connection = await SourceConnection.open(this.master.source)
    this.#connection = connection
    this.#context.attempt.check()
    // With this capability, the source names its new id after a failover.
    await introduce(connection, ['capa', 'psync2']).catch((error: unknown) => {
      throw error instanceof Lost && this.id === '' ? refusal(connection, new ReplyError(error.reason)) : error
    })
    return connection
  }

  async #continue(): Promise<void> {
    // A PSYNC that fails would make the source write a snapshot.
    if (!canContinue(this.master.info, this)) throw new Restart(backlogGone, { needsCopy: false })
    const connection = await this.#connect()
    connection.send(['PSYNC', this.id, this.offset + 1])
    const line = await connection.line()
    if (line.startsWith('-')) throw refusal(connection, new ReplyError(line.slice(1)))
    const [word, id = this.id] = line.split(' ')
    if (word !== '+CONTINUE') throw new Restart(backlogGone, { needsCopy: true })
    this.id = id
    this.#context.display.notice('resumed', `Following ${connection.endpoint} from offset ${this.offset}.`)
  }

  async #run(): Promise<never> {
    const { attempt, display, masters } = this.#context
    for (let isConnected = true; ; isConnected = false) {
      try {
        if (!isConnected) {
          const master = (await masters.find()).find(({ name }) => name === this.master.name)
          if (master === undefined) throw new Restart(slotsMoved, { needsCopy: true })
          this.master = master
          await this.#continue()
        }
        await this.#receive(this.#connection as SourceConnection)
      } catch (error) {
        attempt.check()
        if (!isPassing(error)) throw error
        display.notice('waiting', `${error.message} Trying again.`)
        if (!isConnected) await attempt.sleep(reconnectMs)
      }
    }
  }

  async #receive(connection: SourceConnection): Promise<never> {
    const timer = setInterval(() => connection.send(['REPLCONF', 'ACK', this.storedOffset()]), acknowledgeMs)
    try {
      for (;;) {
        while (!this.spool.hasRoom) await this.#context.attempt.sleep(acknowledgeMs)
        const chunk = await connection.chunk()
        this.spool.append(chunk)
        this.offset += chunk.length
        // Each write of the source would otherwise cost a read and a write here.
        if (chunk.length < 2 ** 14) await this.#context.attempt.sleep(2)
      }
    } finally {
      clearInterval(timer)
    }
  }
}

/** Whether a server may come back from this. */
export const isPassing = (error: unknown): error is Error => isExit(error) && isTemporary(error, { isIdempotent: true })

function refusal(connection: SourceConnection, error: ReplyError): Error {
  const fault = `The source ${connection.endpoint} refuses PSYNC (${connection.quote(error)})`
  if (isUnlinked(error) || error.code === 'BUSY') return temporaryExit(`${fault}.`)
  return exit(
    exitCodes.failed,
    `${fault}, which --follow needs. Allow PSYNC and REPLCONF for the user. ${withoutFollow}`
  )
}
