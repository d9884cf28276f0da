// A shortest request for each command of a group, made from its usage, so that a new command joins the tests by itself.
import { commands } from '../../../../../server/core/commands/table.ts'
import type { Words } from '../../../support/decoding-client.ts'

/** The commands of streams need ids and the group of a sample. A container has several examples. */
const ofStreams: Readonly<Record<string, string>> = {
  XADD: 'key 1000-0 f 1',
  XTRIM: 'key MAXLEN 3',
  XDEL: 'key 4-0',
  XDELEX: 'key DELREF IDS 1 5-0',
  XACKDEL: 'key g ACKED IDS 1 3-0',
  XLEN: 'key',
  XRANGE: 'key - +',
  XREVRANGE: 'key + -',
  XSETID: 'key 2000-0',
  XREAD: 'STREAMS key 0',
  XREADGROUP: 'GROUP g c STREAMS key 0',
  XACK: 'key g 2-0',
  XPENDING: 'key g',
  XCLAIM: 'key g d 0 3-0',
  XAUTOCLAIM: 'key g e 0 0',
  XGROUP: 'CREATE key h 0, SETID key g 0, CREATECONSUMER key g f, DELCONSUMER key g c, DESTROY key h',
  XINFO: 'STREAM key, GROUPS key, CONSUMERS key g'
}

function streamExamplesOf(name: string, key: string): Words[] {
  const examples = ofStreams[name]?.split(', ')
  if (examples === undefined) throw new Error(`${name} has no example.`)
  return examples.map((text) => [name, ...text.split(' ').map((word) => (word === 'key' ? key : word))])
}

/** Whether a request has to work without room for more data. Consumers of streams must be able to go on. */
export const needsNoRoom = ([name, second]: Words): boolean =>
  /DEL|POP(?!L)|REM|TRIM|XREAD|XACK|CLAIM/.test(`${name}`) || /^(SETID|DELCONSUMER|DESTROY)$/.test(`${second}`)

/** `key` is each key that the command reads or changes. The result of a STORE command goes to `stored`. */
export function examplesOf(group: string, key: string, stored = 'stored'): Words[] {
  const members = [...commands.values()].filter((command) => command.group === group)
  if (group === 'stream') return members.flatMap(({ name }) => streamExamplesOf(name, key))
  return members.map(({ name, usage = '' }) => {
    let required = usage.replace(/\((\w+)[^)]*\)/g, '$1')
    while (required.includes('[')) required = required.replace(/\[[^[\]]*\]/g, '')
    const words = required.split(' ').filter((word) => word !== '')
    const argumentOf = (word: string, i: number): string => {
      if (i === 0 && name.endsWith('STORE')) return stored
      if (/^(key\d?|source|src|destination)$/.test(word)) return key
      if (name.includes('LEX') && /^(min|max)$/.test(word)) return word === 'min' ? '-' : '+'
      if (word.endsWith('seconds')) return '9000000000'
      return word === 'cursor' ? '0' : /^[A-Z]+$/.test(word) ? word : '1'
    }
    return [name, ...words.map(argumentOf)]
  })
}
