// Libraries of FUNCTION LOAD: their first line, and the scripts that run them.
import { errorReply, type Reply } from '../../base/protocol/reply.ts'
import { encodeResp } from '../../base/protocol/resp-encoder.ts'
import { ReplyParser } from '../../base/protocol/resp-replies.ts'
import { type Script, sha1Of } from './cache.ts'

/** All strings are latin1. */
export interface Library {
  readonly name: string
  readonly code: string
  readonly functions: readonly LibraryFunction[]
}

export interface LibraryFunction {
  readonly name: string
  readonly description?: string
  /** Separated by spaces. */
  readonly flags: string
}

const nameRule = 'names can only contain letters, numbers, or underscores(_) and must be at least one character long'

/** Returns the name in a first line such as `#!lua name=locks`, or the fault of that line. */
export function libraryNameOf(code: string): { readonly name: string } | string {
  if (!code.startsWith('#!')) return 'Missing library metadata'
  const end = code.slice(0, 1_024).indexOf('\n')
  if (end === -1) return 'Invalid library metadata'
  const [engine = '', ...options] = code.slice(2, end).trimEnd().split(/\s+/)
  const other = options.find((option) => !/^name=/i.test(option))
  if (other !== undefined) return `Invalid metadata value given: ${other}`
  if (options.length > 1) return 'Invalid metadata value, name argument was given multiple times'
  const name = options[0]?.slice('name='.length).replace(/^(["'])(.*)\1$/, '$2')
  if (name === undefined) return 'Library name was not given'
  if (!/^\w+$/.test(name)) return `Library ${nameRule}`
  return engine.toLowerCase() === 'lua' ? { name } : `Engine '${engine}' not found`
}

export const scriptOfLibrary = (source: string): Script => ({
  sha: sha1Of(Buffer.from(source, 'latin1')),
  source,
  isReadOnly: true,
  isLibrary: true
})

export function scriptOfFunction(library: Script, { name, flags: text }: LibraryFunction): Script {
  const flags: string[] = text.match(/\S+/g) ?? []
  return { sha: library.sha, source: '', isReadOnly: flags.includes('no-writes'), flags, name, library }
}

/** Reads the result of a library's script, or returns it if it is an error. */
export function functionsIn(reply: Reply): LibraryFunction[] | Reply {
  const bytes = encodeResp([reply], 2)
  if (bytes[0] === 0x2d) return reply
  const functions = (new ReplyParser().push(bytes)[0] as Buffer[][]).map((fields) => {
    const [name = '', flags = '', description] = fields.map((field) => field.toString('latin1'))
    return { name, flags, ...(description === undefined ? {} : { description }) }
  })
  return functions.length > 0 ? functions : errorReply('No functions registered')
}

/** The libraries with the added ones, or the reason why one cannot be added. */
export function withAdded(
  libraries: readonly Library[],
  added: readonly Library[],
  replaces: boolean,
  quote = "'"
): Library[] | Reply {
  const all = libraries.filter(({ name }) => !replaces || !added.some((library) => library.name === name))
  const names = new Set(all.flatMap(({ functions }) => functions.map(({ name }) => name.toLowerCase())))
  for (const library of added) {
    if (all.some(({ name }) => name === library.name))
      return errorReply(`Library ${quote}${library.name}${quote} already exists`)
    const taken = library.functions.find(({ name }) => names.size === names.add(name.toLowerCase()).size)
    if (taken !== undefined) return errorReply(`Function ${taken.name} already exists`)
    all.push(library)
  }
  return all
}
