// A server on which the requests of cases.mjs are measured. Replies are discarded without being parsed.

import { connect } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { Redis } from 'ioredis'
import { sized } from '../../support/trial.mjs'
import { elements, fixtures } from './cases.mjs'

const endMark = 'end of the requests'
const wordsOf = (template) => template.match(/\{.*?\}|\[.*?\]|\S+/g)
const fixtureIn = (word) => [word.replace(/^dump:|[()!]/g, '')].find((name) => Object.hasOwn(fixtures, name))

export class Subject {
  #client
  #socket
  #chunks
  #size = 0
  #built = new Set()

  constructor(port) {
    this.#client = new Redis(port, '127.0.0.1', { retryStrategy: null })
    this.#socket = connect({ port, host: '127.0.0.1', noDelay: true })
    this.#chunks = this.#socket[Symbol.asyncIterator]()
  }

  /** Whether the server knows a command. */
  async has(name) {
    return (await this.#client.call('COMMAND', 'INFO', name))[0] !== null
  }

  /** Removes all data. The following requests have this number of elements. */
  async reset(size) {
    this.#size = size
    this.#built.clear()
    await this.#client.flushall()
  }

  /** The processor time of all threads of the server from the request to its reply, in milliseconds. */
  async measure(template) {
    const used = wordsOf(template).filter(fixtureIn)
    for (const name of used.map(fixtureIn)) {
      if (!this.#built.has(name)) await this.#send(await this.#encode(`DEL ${name} ; ${fixtures[name]}`), name)
      this.#built.add(name)
    }
    const request = await this.#encode(template)
    const before = await this.#idle()
    await this.#send(request, template)
    for (const word of used) if (word.includes('!')) this.#built.delete(fixtureIn(word))
    return (await this.#usedMs()) - before
  }

  close() {
    this.#client.disconnect()
    this.#socket.destroy()
  }

  async #usedMs() {
    const figures = (await this.#client.info('cpu')).matchAll(/^used_cpu_(?:sys|user):(.*)/gm)
    return [...figures].reduce((sum, [, seconds]) => sum + 1000 * seconds, 0)
  }

  /** Waits for the flushes and compactions that earlier requests have caused, and returns the time used so far. */
  async #idle() {
    let used = await this.#usedMs()
    for (let left = sized(500, 0), before = 0; left > 0 && used - before > 2; left--) {
      await sleep(20)
      before = used
      used = await this.#usedMs()
    }
    return used
  }

  async #encode(template) {
    const size = this.#size
    const sizes = { N: size, '-N': -size, 'N/2': size >>> 1 }
    const strings = { BYTES: '\xff'.repeat(10 * size), ROOT: 'x'.repeat(Math.sqrt(size)) }
    let [text, request, count] = ['', '', 0]
    const add = (word) => {
      if (word === ';') [text, request, count] = [`${text}*${count}\r\n${request}`, '', 0]
      else {
        request += `$${word.length}\r\n${word}\r\n`
        count++
      }
    }
    for (const word of [...wordsOf(template), ';', 'ECHO', endMark, ';']) {
      if (word.startsWith('dump:')) add((await this.#client.dumpBuffer(fixtureIn(word))).toString('latin1'))
      else if (/^[{[]/.test(word)) {
        const makers = wordsOf(word.slice(1, -1)).map((name) => elements[name] ?? (() => name))
        for (let i = 0; i < size; i += word[0] === '{' ? 1 : 2) for (const make of makers) add(String(make(i)))
      } else if (!word.endsWith(')')) add(String(sizes[word] ?? strings[word] ?? fixtureIn(word) ?? word))
    }
    return Buffer.from(text, 'latin1')
  }

  async #send(request, name) {
    this.#socket.write(request)
    let [head, tail] = ['', '']
    while (!tail.endsWith(`${endMark}\r\n`)) {
      const { value, done } = await this.#chunks.next()
      if (done) throw new Error(`${name}: the server has closed the connection.`)
      if (head.length < 256) head += value.toString('latin1', 0, 256)
      tail = tail.slice(-64) + value.toString('latin1', Math.max(0, value.length - 64))
    }
    const error = /^(?::\d+\r\n)?-(.*)/.exec(head)
    if (error) throw new Error(`${name}: ${error[1]}`)
  }
}
