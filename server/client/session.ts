// ClientSession: the numbers of the writes that a client sends in one session of the server
// (docs/server/client-sessions.md).
import {
  type EncodedArguments,
  encodeArguments,
  prefixRequest,
  type RequestArgument
} from '../base/protocol/resp-requests.ts'
import { sessionWindow } from '../base/protocol/sessions.ts'

/** The commands that are sent in a session. A test compares them with the server's table. */
export const sessionCommands: ReadonlySet<string> = new Set(
  `APPEND APPLY CAS COPY DECR DECRBY DEL DELRANGE EVAL EVALSHA EXPIRE EXPIREAT FCALL FLUSHALL FLUSHDB
  DELEX DELIFEQ GETDEL GETEX GETSET INCR MSETEX
   INCRBY INCRBYFLOAT MOVE MSET MSETNX PERSIST PEXPIRE PEXPIREAT PSETEX RENAME RENAMENX SET SETEX SETNX SETRANGE
   RESTORE RESTORE-ASKING SORT SWAPDB UNLINK
   BITFIELD BITOP SETBIT
   HDEL HINCRBY HINCRBYFLOAT HMSET HSET HSETNX
   HEXPIRE HEXPIREAT HGETDEL HGETEX HPERSIST HPEXPIRE HPEXPIREAT HSETEX
   LINSERT LMOVE LMPOP LPOP LPUSH LPUSHX LREM LSET LTRIM RPOP RPOPLPUSH RPUSH RPUSHX
   BLMOVE BLMPOP BLPOP BRPOP BRPOPLPUSH BZMPOP BZPOPMAX BZPOPMIN
   SADD SDIFFSTORE SINTERSTORE SMOVE SPOP SREM SUNIONSTORE
   ZADD ZDIFFSTORE ZINCRBY ZINTERSTORE ZMPOP ZPOPMAX ZPOPMIN ZRANGESTORE ZREM ZREMRANGEBYLEX ZREMRANGEBYRANK
   ZREMRANGEBYSCORE ZUNIONSTORE
   GEOADD GEORADIUS GEORADIUSBYMEMBER GEOSEARCHSTORE PFADD PFDEBUG PFMERGE
   JSON.ARRAPPEND JSON.ARRINSERT JSON.ARRPOP JSON.ARRTRIM JSON.CLEAR JSON.DEL JSON.FORGET JSON.MERGE JSON.MSET
   JSON.NUMINCRBY JSON.NUMMULTBY JSON.SET JSON.STRAPPEND JSON.TOGGLE
   XACK XACKDEL XADD XAUTOCLAIM XCLAIM XDEL XDELEX XGROUP XIMPORT XREADGROUP XSETID XTRIM`.split(/\s+/)
)

/** Each script stores all unconfirmed replies again, so fewer of them may be unanswered. */
const scriptWindow = 64
const scriptCommands: ReadonlySet<string> = new Set(['EVAL', 'EVALSHA', 'FCALL'])

/** How many writes of a session may be unanswered together with this command; 0 if it is sent without a session. */
export function windowOf(command: RequestArgument | undefined): number {
  if (command === 'SET') return sessionWindow
  const name = String(command).toUpperCase()
  if (!sessionCommands.has(name)) return 0
  return scriptCommands.has(name) ? scriptWindow : sessionWindow
}

export class ClientSession {
  readonly id: string
  readonly #head: EncodedArguments
  /** The released numbers above the floor. */
  readonly #released = new Set<number>()
  #next = 1
  #floor = 1

  constructor(id: string) {
    this.id = id
    this.#head = encodeArguments(['VARVE.ONCE', id])
  }

  /** Returns the next number; undefined if it would be outside of the window. */
  take(window: number): number | undefined {
    if (this.#next - this.#floor >= window) return undefined
    return this.#next++
  }

  /** The write with this number is never sent again. */
  release(number: number): void {
    if (number === this.#floor) this.#floor++
    else if (number > this.#floor) this.#released.add(number)
    while (this.#released.size > 0 && this.#released.delete(this.#floor)) this.#floor++
  }

  /** Wraps an encoded request in VARVE.ONCE. */
  wrap(request: Buffer, number: number): Buffer {
    return prefixRequest(this.#head, [number, this.#floor], request)
  }
}
