// `varve query`: prints the entries that meet conditions on indexes, their number, or the plan.
import { Command, Option } from 'commander'
import type { Explanation, IndexRange } from '../../../lib/index.ts'
import { type Operator, parseIndexKey, queryLimits } from '../../base/protocol/queries.ts'
import type { Found } from '../../client/indexes/replies.ts'
import {
  jsonEntry,
  printable,
  type RangeFlags,
  rangeOf,
  rangeOptions,
  textOrBase64
} from '../../tooling/connection/range.ts'
import { exit, exitCodes, messageOf } from '../../tooling/terminal/exit.ts'
import { alignedRows, examples, print, printJson, wrote } from '../../tooling/terminal/output.ts'
import { addHostFlags, type HostFlags, withHost } from './flags.ts'
import type { IndexHost, KeyQuery } from './host.ts'

interface QueryFlags extends HostFlags, RangeFlags {
  readonly orderBy?: string
  readonly nearest?: string
  readonly keysOnly?: boolean
  readonly count?: boolean
  readonly explain?: boolean
}

const signs: Readonly<Record<string, Operator>> = {
  '=': 'eq',
  '==': 'eq',
  '>': 'gt',
  '>=': 'gte',
  '<': 'lt',
  '<=': 'lte',
  '^=': 'prefix',
  ' in ': 'in'
}

const conditionsHelp = `
A condition is the name of an index, an operator and a value. The operators are =, <, <=, >, >=, ^= for a prefix,
and "in" with a JSON array. A value is JSON if it looks like it, so zip='"10115"' asks for a string.
'assignee is missing' selects the entries that have no key in that index.
`

export function queryCommand(): Command {
  const command = addHostFlags(new Command('query'))
    .description('print the entries that meet conditions on indexes, one per line: key, tab, value')
    .argument('[conditions...]', "such as city=London or 'born>=1900'; an entry has to meet all")
    .option('--order-by <index>', 'in the order of this index (default: in key order)')
    .option('--reverse', 'in descending order')
    .option('--nearest <index=vector>', 'in the order of the distance to this JSON array, which is printed last')
    .option('--keys-only', 'print keys without values')
    .addOption(new Option('--count', 'print only the number of the entries').conflicts(['explain', 'limit']))
    .option('--explain', 'run the query, and print only its plan and cost')
    .addHelpText(
      'after',
      conditionsHelp +
        examples(
          "varve query 'born>=1900' 'born<1950' --order-by born --limit 10",
          "varve query 'born in [1815,1906]' --prefix user: --count",
          'varve query \'place^=["London"]\' --explain',
          "varve query --nearest 'embedding=[0.1,0.7,0.2]' --limit 5 --keys-only",
          'varve query born=1815 --dir ./data --json'
        )
    )
  for (const option of rangeOptions()) command.addOption(option)
  return command.action((conditions: string[], flags: QueryFlags) => {
    const query = queryOf(conditions, flags)
    return withHost(flags, 'read', async (host) => {
      if (flags.explain) return printPlan(await host.explain(query), flags)
      if (!flags.count) return printEntries(host, query, flags)
      const count = await host.count(query)
      printJson(flags.json ? { count } : count)
    })
  })
}

function queryOf(conditions: readonly string[], flags: QueryFlags): KeyQuery {
  const where = new Map<string, IndexRange>()
  for (const { index, operator, value } of conditions.map((text) => parseCondition(text, true))) {
    const range = where.get(index) ?? {}
    if (operator in range)
      throw exit(
        exitCodes.usage,
        `${index} has the same operator twice. For one of several keys, write '${index} in [1,2]'.`
      )
    where.set(index, { ...range, [operator]: value })
  }
  const { orderBy, limit } = flags
  const { from, to, isReverse } = rangeOf(flags)
  const nearest = flags.nearest === undefined ? undefined : parseCondition(flags.nearest)
  return {
    where: Object.fromEntries(where),
    range: { ...(from.length > 0 && { gte: from }), ...(to.length > 0 && { lt: to }) },
    ...(isReverse && { reverse: true }),
    ...(orderBy !== undefined && { orderBy }),
    ...(limit !== undefined && { limit }),
    ...(nearest && { nearest: { index: nearest.index, vector: nearest.value as number[] } })
  }
}

function parseCondition(text: string, keepsDigits = false): { index: string; operator: Operator; value: unknown } {
  const missing = /^([^<>=]+) is missing$/s.exec(text)?.[1]
  if (missing !== undefined) return { index: missing, operator: 'missing', value: true }
  const [, index = '', sign = '', value = ''] = /^(.+?) *([<>^=!]=|[<>=]| in ) *(.*)$/s.exec(text) ?? []
  const operator = signs[sign]
  if (operator === undefined)
    throw exit(
      exitCodes.usage,
      `${text} is no condition. Put it in quotes, as in 'born>=1900'.${conditionsHelp.trimEnd()}`
    )
  try {
    return { index, operator, value: parseIndexKey(value, keepsDigits) }
  } catch (error) {
    throw exit(exitCodes.usage, `The value for ${index} is not valid. ${messageOf(error)}`)
  }
}

async function printEntries(host: IndexHost, query: KeyQuery, flags: QueryFlags): Promise<void> {
  let cursor: string | undefined
  for (let left = query.limit ?? Number.POSITIVE_INFINITY; left > 0;) {
    const page = await host.page(
      { ...query, cursor, limit: Math.min(left, queryLimits.pageEntriesMax) },
      !flags.keysOnly
    )
    if (page.found.length > 0) print(page.found.map(flags.json ? jsonLine : textLine).join('\n'))
    await wrote(process.stdout)
    left -= page.found.length
    cursor = page.cursor
    if (cursor === undefined) return
  }
}

function textLine({ key, value, distance }: Found): string {
  const shown = Array.isArray(value) ? JSON.stringify(fieldsJson(value)) : value && printable(value)
  return [printable(key), shown, distance].filter((cell) => cell !== undefined).join('\t')
}

function jsonLine({ key, value, distance }: Found): string {
  const isHash = Array.isArray(value)
  const entry = jsonEntry({ key, value: isHash ? undefined : value })
  if (!isHash && distance === undefined) return entry
  return JSON.stringify({ ...JSON.parse(entry), ...(isHash && { type: 'hash', fields: fieldsJson(value) }), distance })
}

const fieldsJson = (fields: readonly (readonly [string, Buffer])[]): object =>
  Object.fromEntries(
    fields.map(([name, value]) => {
      const { text, isBase64 } = textOrBase64(value)
      return [name, isBase64 ? { base64: text } : text]
    })
  )

function printPlan(plan: Explanation, { json }: QueryFlags): void {
  const rows = [
    ['Indexes:', plan.indexes.join(', ') || 'none'],
    ['Sorts:', plan.sorts ? 'yes' : 'no'],
    ['Reason:', plan.reason],
    ['Entries read:', String(plan.entriesRead)],
    ['Keys visited:', String(plan.keysVisited)],
    ['Results:', String(plan.results)]
  ]
  print(json ? JSON.stringify(plan) : alignedRows(rows).join('\n'))
}
