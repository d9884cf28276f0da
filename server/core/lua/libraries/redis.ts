// The library `redis`, through which a script reaches the server.

import { missing, ok } from '../../../base/protocol/reply.ts'
import { sha1Of } from '../cache.ts'
import type { CommandName, Host, Version } from '../host.ts'
import { pushReply, withoutLineEnd } from '../replies.ts'
import { type Library, type Slot, type Stack, type Tag, types } from '../stack.ts'

export interface WordReader {
  /** Undefined if the slot holds neither a string nor a number. */
  at(stack: Stack, slot: Slot): Buffer | undefined
  /** The same for the first word. */
  nameAt(stack: Stack, slot: Slot): CommandName | undefined
}

function pushError(stack: Stack, message: string): 1 {
  stack.pushTagged('err', `ERR ${message}`)
  return 1
}

function isRefused(stack: Stack, message: string): true {
  pushError(stack, message)
  return true
}

function raise(stack: Stack, message: string): never {
  pushError(stack, message)
  return stack.raise()
}

const noHost: Host = () => ok
const replicateAll = 3

export class RedisLibrary {
  /** The version of RESP in which the script gets the replies of commands. */
  version: Version = 2
  #host = noHost
  readonly #words: WordReader

  readonly functions: Library = {
    call: (stack) => (this.#ask('call', stack) ? stack.raise() : 1),
    pcall: (stack) => {
      this.#ask('call', stack)
      return 1
    },
    acl_check_cmd: (stack) => (this.#ask('check', stack) ? stack.raise() : [stack.value(-1) === 1]),
    log: (stack) => this.#log(stack),
    setresp: (stack) => {
      if (stack.count !== 1) raise(stack, 'redis.setresp() requires one argument.')
      const version = stack.asNumber(1)
      this.version = version === 2 || version === 3 ? version : raise(stack, 'RESP version must be 2 or 3.')
      return 0
    },
    sha1hex: (stack) => {
      if (stack.count !== 1) raise(stack, 'wrong number of arguments')
      stack.burn(200)
      return [sha1Of(Buffer.from(textAt(stack, 1) ?? '', 'latin1'))]
    },
    status_reply: (stack) => pushFromText(stack, 'ok', (text) => text),
    error_reply: (stack) => pushFromText(stack, 'err', errorText),
    replicate_commands: () => [true],
    set_repl: (stack) =>
      stack.value(1) === replicateAll ? 0 : raise(stack, 'varve replicates all writes, use redis.REPL_ALL'),
    // Outside of its debugger, Redis ignores these two as well.
    breakpoint: () => [false],
    debug: () => 0
  }

  constructor(words: WordReader) {
    this.#words = words
  }

  reset(host = noHost): void {
    this.#host = host
    this.version = 2
  }

  /** Pushes the reply, and returns whether it is an error. */
  #ask(type: 'call' | 'check', stack: Stack): boolean {
    const { count } = stack
    if (count === 0) return isRefused(stack, 'Please specify at least one argument for this redis lib call')
    const name = this.#words.nameAt(stack, stack.slot(1))
    const args = new Array<Buffer>(count - 1)
    let read = 0
    for (; name !== undefined && read < args.length; read++) {
      const word = this.#words.at(stack, stack.slot(read + 2))
      if (word === undefined) break
      args[read] = word
    }
    // The arguments may fill the stack.
    if (count > 100) stack.dropArguments()
    if (name === undefined || read < args.length)
      return isRefused(stack, 'Lua redis lib command arguments must be strings or integers')
    const reply = this.#host({ type, name, args, version: this.version })
    // Creating the table for an OK reply takes longer than running a simple command.
    return pushReply(stack, reply === ok && stack.dropsResults === true ? missing : reply, this.version)
  }

  #log(stack: Stack): 0 {
    if (stack.count < 2) raise(stack, 'redis.log() requires two arguments or more.')
    const level = Math.trunc(stack.asNumber(1) ?? raise(stack, 'First argument must be a number (log level).'))
    if (!(level >= 0 && level <= 3)) raise(stack, 'Invalid debug level.')
    const texts = stack.eachArgument((index) => textAt(stack, index)).filter((text) => text !== undefined)
    this.#host({ type: 'log', level, message: texts.slice(1).join(' ') })
    return 0
  }
}

function textAt(stack: Stack, index: number): string | undefined {
  const type = stack.typeAt(stack.slot(index))
  return type === types.number || type === types.string ? stack.string(index) : undefined
}

function pushFromText(stack: Stack, tag: Tag, convert: (text: string) => string): 1 {
  const text = stack.value(1)
  if (stack.count !== 1 || typeof text !== 'string') return pushError(stack, 'wrong number or type of arguments')
  stack.pushTagged(tag, convert(text))
  return 1
}

/** The first word is the error code, unless it is the only word. */
function errorText(text: string): string {
  const message = withoutLineEnd(text.replace(/^-/, ''))
  return message.includes(' ') ? message : `ERR ${message}`
}
