// Reads files of Redis commands, as `redis-cli --pipe` takes them: one command a line, with the quotes of redis-cli, or
// RESP arrays. Only SELECT and commands that write keys and their expiry are accepted; others are refused.

import { splitWords } from '../../base/protocol/inline.ts'
import { lineFeed } from '../../base/protocol/line-ends.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { databaseOf } from '../../tooling/connection/databases.ts'
import { badLine } from '../../tooling/terminal/exit.ts'
import { wrongEncoding } from './decoding.ts'
import type { Reading } from './entry.ts'
import { ArrayParser } from './resp-arrays.ts'

export interface FileCommand {
  readonly line: number
  readonly words: readonly Buffer[]
}

const isKeyAt = {
  first: (at) => at === 0,
  second: (at) => at === 1,
  two: (at) => at < 2,
  all: () => true,
  afterFirst: (at) => at > 0,
  pairs: (at) => at % 2 === 0,
  triples: (at) => at % 3 === 0,
  /** numkeys key [key …] */
  counted: (at, [count]) => at >= 1 && at <= Number(String(count)),
  /** numkeys key value [key value …] */
  countedPairs: (at, [count]) => at % 2 === 1 && at < 2 * Number(String(count)),
  /** destination numkeys key [key …] */
  stored: (at, [, count]) => at !== 1 && at <= 1 + Number(String(count)),
  /** key … [STORE key] [STOREDIST key] */
  radius: (at, args) => at === 0 || (at > 4 && /^STORE(DIST)?$/i.test(String(args[at - 1])))
} satisfies Record<string, (at: number, args: readonly Buffer[]) => boolean>

/** Which arguments of a command are keys. */
const keyPlaces: Readonly<Record<string, keyof typeof isKeyAt>> = {
  ...Object.fromEntries(
    [
      ...['SET', 'SETNX', 'SETEX', 'PSETEX', 'GETSET', 'APPEND', 'SETRANGE', 'SETBIT', 'BITFIELD'],
      ...['INCR', 'DECR', 'INCRBY', 'DECRBY', 'INCRBYFLOAT', 'DELEX', 'DELIFEQ'],
      ...['EXPIRE', 'PEXPIRE', 'EXPIREAT', 'PEXPIREAT', 'PERSIST', 'RESTORE'],
      ...['HSET', 'HSETNX', 'HMSET', 'HDEL', 'HINCRBY', 'HINCRBYFLOAT', 'SADD', 'SREM', 'SPOP'],
      ...['HEXPIRE', 'HPEXPIRE', 'HEXPIREAT', 'HPEXPIREAT', 'HPERSIST', 'HSETEX', 'HGETEX', 'HGETDEL'],
      ...['LPUSH', 'RPUSH', 'LPUSHX', 'RPUSHX', 'LPOP', 'RPOP', 'LSET', 'LINSERT', 'LREM', 'LTRIM'],
      ...['ZADD', 'ZINCRBY', 'ZREM', 'ZPOPMIN', 'ZPOPMAX', 'ZREMRANGEBYRANK', 'ZREMRANGEBYSCORE', 'ZREMRANGEBYLEX'],
      ...['JSON.SET', 'JSON.MERGE', 'JSON.DEL', 'JSON.FORGET', 'JSON.CLEAR', 'JSON.NUMINCRBY', 'JSON.NUMMULTBY'],
      ...['JSON.TOGGLE', 'JSON.STRAPPEND', 'JSON.ARRAPPEND', 'JSON.ARRINSERT', 'JSON.ARRPOP', 'JSON.ARRTRIM'],
      ...['XADD', 'XDEL', 'XDELEX', 'XACKDEL', 'XTRIM', 'XSETID', 'XACK', 'XCLAIM', 'XAUTOCLAIM']
    ].map((name) => [name, 'first'])
  ),
  ...Object.fromEntries(['DEL', 'UNLINK', 'RENAME', 'RENAMENX'].map((name) => [name, 'all'])),
  ...Object.fromEntries(['SUNIONSTORE', 'SINTERSTORE', 'SDIFFSTORE'].map((name) => [name, 'all'])),
  ...Object.fromEntries(['LMOVE', 'RPOPLPUSH', 'SMOVE', 'ZRANGESTORE'].map((name) => [name, 'two'])),
  ...Object.fromEntries(['ZUNIONSTORE', 'ZINTERSTORE', 'ZDIFFSTORE'].map((name) => [name, 'stored'])),
  BITOP: 'afterFirst',
  ...{ GEOADD: 'first', GEOSEARCHSTORE: 'two', GEORADIUS: 'radius', GEORADIUSBYMEMBER: 'radius' },
  // Redis logs a PFCOUNT that has cached its result.
  ...{ PFADD: 'first', PFMERGE: 'all', PFCOUNT: 'all', PFDEBUG: 'second' },
  XGROUP: 'second',
  LMPOP: 'counted',
  ZMPOP: 'counted',
  MSET: 'pairs',
  'JSON.MSET': 'triples',
  MSETEX: 'countedPairs',
  MSETNX: 'pairs'
}

const star = 0x2a
const byteOrderMark = Buffer.from('\ufeff')

/** `prefix` is put before every key. */
export async function* readCommands(
  input: AsyncIterable<Buffer>,
  prefix: string,
  reading: Reading
): AsyncGenerator<Iterable<FileCommand>> {
  const parser = new CommandParser(reading)
  let selected = reading.db ?? 0
  function* checkedAll(commands: Iterable<FileCommand>): Generator<FileCommand> {
    for (const command of commands) {
      if (!isSelect(command)) yield* checked(command, prefix, reading)
      else if (String(command.words[1]) !== String(selected)) {
        selected = databaseIn(command, reading)
        yield command
      }
    }
  }
  for await (const chunk of input) yield checkedAll(parser.push(chunk))
  yield checkedAll(parser.end())
}

export const isSelect = ({ words: [name] }: FileCommand): boolean => String(name).toUpperCase() === 'SELECT'

/** The commands that treat each key on its own, with the number of arguments for a key. */
const divisible: Readonly<Record<string, number>> = { MSET: 2, 'JSON.MSET': 3, DEL: 1, UNLINK: 1 }

/** Divides a command among the slots of its keys, if it can be. Otherwise it goes to the slot of its first key. */
export function commandsBySlot({ words }: FileCommand): Map<number, readonly Buffer[]> {
  const name = String(words[0]).toUpperCase()
  const args = words.slice(1)
  const width = divisible[name]
  if (width === undefined || args.length === 0 || args.length % width !== 0) {
    const key = args.find((_, at) => isKeyAt[keyPlaces[name] ?? 'first'](at, args))
    return new Map([[key === undefined ? 0 : slotOf(key), words]])
  }
  const commands = new Map<number, Buffer[]>()
  for (let at = 0; at < args.length; at += width) {
    const slot = slotOf(args[at] as Buffer)
    if (!commands.has(slot)) commands.set(slot, words.slice(0, 1))
    commands.get(slot)?.push(...args.slice(at, at + width))
  }
  return commands
}

function databaseIn({ line, words }: FileCommand, { file, db }: Reading): number {
  const database = databaseOf(String(words[1]))
  if (database === undefined) throw badLine(file, line, 'SELECT takes a number from 0 to 15')
  if (db !== undefined) throw badLine(file, line, `the file selects database ${database}; leave out --db`)
  return database
}

function* checked({ line, words }: FileCommand, prefix: string, { file, report }: Reading): Generator<FileCommand> {
  const [first, ...args] = words
  const name = String(first).toUpperCase()
  if (name === 'MULTI' || name === 'EXEC') {
    report.assume('The commands between MULTI and EXEC are executed one by one.')
    return
  }
  const place = Object.hasOwn(keyPlaces, name) ? keyPlaces[name] : undefined
  if (first === undefined || place === undefined) {
    const shown = String(first).slice(0, 40)
    throw badLine(
      file,
      line,
      `${shown} cannot be imported; commands that write keys can: SET, MSET, HSET, RPUSH, SADD, ZADD, XADD, DEL, EXPIRE and others${/\.aof$/i.test(file) ? '. If Redis wrote this file, add --format aof' : ''}`
    )
  }
  const start = Buffer.from(prefix)
  yield {
    line,
    words: [
      first,
      ...args.map((word, at) => (prefix !== '' && isKeyAt[place](at, args) ? Buffer.concat([start, word]) : word))
    ]
  }
}

/** Splits bytes into commands. An incomplete command is parsed again when the bytes have doubled. */
class CommandParser {
  readonly #reading: Reading
  readonly #arrays = new ArrayParser((what) => this.#fault(what))
  #chunks: Buffer[] = []
  #bytes = 0
  #parsesFrom = 0
  #line = 1

  constructor(reading: Reading) {
    this.#reading = reading
  }

  /** The commands have to be used up before the next call. */
  push(chunk: Buffer): Iterable<FileCommand> {
    this.#chunks.push(chunk)
    this.#bytes += chunk.length
    return this.#bytes < this.#parsesFrom ? [] : this.#parse(false)
  }

  end(): Iterable<FileCommand> {
    return this.#parse(true)
  }

  *#parse(isEnd: boolean): Generator<FileCommand> {
    const bytes = Buffer.concat(this.#chunks)
    // In UTF-16, the first character of a command has a zero.
    if (this.#line === 1 && bytes.subarray(0, 4).includes(0)) throw wrongEncoding(this.#reading, 1)
    const hasMark = this.#line === 1 && bytes.subarray(0, byteOrderMark.length).equals(byteOrderMark)
    let at = hasMark ? byteOrderMark.length : 0
    while (at < bytes.length) {
      const words: Buffer[] = []
      const next = bytes[at] === star ? this.#array(bytes, at, words) : this.#inline(bytes, at, words, isEnd)
      if (next === undefined) {
        if (isEnd) throw this.#fault('the file ends within a command')
        break
      }
      if (words.length > 0) yield { line: this.#line, words }
      for (let end = bytes.indexOf(lineFeed, at); end !== -1 && end < next; end = bytes.indexOf(lineFeed, end + 1)) {
        this.#line++
      }
      at = next
    }
    const rest = bytes.subarray(at)
    this.#chunks = [rest]
    this.#bytes = rest.length
    this.#parsesFrom = rest.length * 2
  }

  /** Returns the position behind the command; undefined if it is not complete. */
  #array(bytes: Buffer, from: number, words: Buffer[]): number | undefined {
    const found = this.#arrays.parse(bytes, from)
    for (const word of found ?? []) words.push(word)
    return found && this.#arrays.next
  }

  #inline(bytes: Buffer, from: number, words: Buffer[], isEnd: boolean): number | undefined {
    const end = bytes.indexOf(lineFeed, from)
    if (end === -1 && !isEnd) return undefined
    const line = bytes.subarray(from, end === -1 ? bytes.length : end)
    const found = splitWords(line)
    if (found === undefined) throw this.#fault('a quote is not closed, or text follows it without a space')
    words.push(...found)
    return end === -1 ? bytes.length : end + 1
  }

  #fault(what: string): Error {
    return badLine(this.#reading.file, this.#line, what)
  }
}
