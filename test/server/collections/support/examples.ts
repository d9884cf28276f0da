// A shortest request for each command of a group, made from its usage, so that a new command joins the tests by itself.
import { commands } from '../../../../server/commands/table.ts'
import type { Words } from './call.ts'

/** `key` is each key that the command reads or changes. The result of a STORE command goes to `stored`. */
export function examplesOf(group: string, key: string, stored = 'stored'): Words[] {
  const members = [...commands.values()].filter((command) => command.group === group)
  return members.map(({ name, usage = '' }) => {
    let required = usage.replace(/\((\w+)[^)]*\)/g, '$1')
    while (required.includes('[')) required = required.replace(/\[[^[\]]*\]/g, '')
    const words = required.split(' ').filter((word) => word !== '')
    const argumentOf = (word: string, i: number): string => {
      if (i === 0 && name.endsWith('STORE')) return stored
      if (/^(key\d?|source|src|destination)$/.test(word)) return key
      if (name.includes('LEX') && /^(min|max)$/.test(word)) return word === 'min' ? '-' : '+'
      return word === 'cursor' ? '0' : /^[A-Z]+$/.test(word) ? word : '1'
    }
    return [name, ...words.map(argumentOf)]
  })
}
