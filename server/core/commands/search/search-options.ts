// The arguments of FT.SEARCH and FT.EXPLAIN.
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import type { ArgumentReader } from '../base/argument-reader.ts'
import type { Steps } from '../base/keyspace.ts'
import { nameOf, readerOf, readInteger, readName, readNested, refuseOption } from './argument-reader.ts'
import { fail } from './errors.ts'
import { searchLimits } from './limits.ts'
import { parseQuery } from './parser.ts'
import type { ParsedQuery } from './syntax.ts'

export interface Returned {
  readonly identifier: string
  readonly name: string
}

interface SearchOptions {
  readonly index: string
  readonly text: string
  dialect: number
  parameters: ReadonlyMap<string, Buffer> | undefined
  offset: number
  limit: number
  wantsTotal: boolean
  wantsContent: boolean
  /** Undefined: the whole document. */
  returned: readonly Returned[] | undefined
  sortBy: string | undefined
  isDescending: boolean
}

export interface SearchRequest {
  readonly options: Readonly<SearchOptions>
  readonly query: ParsedQuery
}

export function* searchRequestOf(args: Arguments): Steps<SearchRequest> {
  const text = argument(args, 1)
  if (text.length > searchLimits.queryBytes) fail(`The query has more than ${searchLimits.queryBytes} bytes`)
  const options: SearchOptions = {
    index: nameOf(argument(args, 0)),
    text: text.toString(),
    dialect: 1,
    parameters: undefined,
    offset: 0,
    limit: 10,
    wantsTotal: true,
    wantsContent: true,
    returned: undefined,
    sortBy: undefined,
    isDescending: false
  }
  for (const reader = readerOf(args, 2); !reader.isAtEnd; ) readOption(reader, options)
  return { options, query: yield* parseQuery(options) }
}

function readOption(reader: ArgumentReader, options: SearchOptions): void {
  const option = reader.option()
  switch (option) {
    case 'LIMIT':
      options.offset = readInteger(reader, 0, searchLimits.results)
      options.limit = readInteger(reader, 0, searchLimits.results)
      break
    case 'DIALECT':
      options.dialect = readInteger(reader, 1, 4)
      break
    case 'SORTBY':
      options.sortBy = readName(reader).replace(/^@/, '')
      options.isDescending = reader.take('ASC', 'DESC') === 'DESC'
      break
    case 'RETURN':
      options.returned = returnedOf(readNested(reader))
      options.wantsContent &&= options.returned.length > 0
      break
    case 'NOCONTENT':
      options.wantsContent = false
      break
    case 'PARAMS':
      options.parameters = parametersOf(readNested(reader, 2 * searchLimits.terms))
      break
    case 'WITHCOUNT':
    case 'WITHOUTCOUNT':
      options.wantsTotal = option === 'WITHCOUNT'
      break
    // These have no effect: there is no stemming, and there are no partial results.
    case 'VERBATIM':
      break
    case 'LANGUAGE':
    case 'TIMEOUT':
      reader.bytes()
      break
    default:
      refuseOption('FT.SEARCH', option)
  }
}

function returnedOf(reader: ArgumentReader): Returned[] {
  const byName = new Map<string, Returned>()
  while (!reader.isAtEnd) {
    const identifier = readName(reader)
    const name = reader.take('AS') === undefined ? identifier : readName(reader)
    byName.set(name, { identifier, name })
  }
  return [...byName.values()]
}

function parametersOf(reader: ArgumentReader): Map<string, Buffer> {
  const parameters = new Map<string, Buffer>()
  while (!reader.isAtEnd) {
    const name = readName(reader)
    if (parameters.has(name)) fail(`Duplicate parameter \`${name}\``)
    parameters.set(name, reader.bytes())
  }
  return parameters
}
