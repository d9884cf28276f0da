// The text format of INFO: "# Title", a line "name:value" for each field, and an empty line between sections.
import type { Reply } from '../../../base/protocol/reply.ts'
import type { Caller, ServerView } from '../base/caller.ts'

export type Fields = readonly (readonly [name: string, value: string | number])[]

export interface Section {
  readonly title: string
  /** The section is only included if the request names it or asks for all sections. */
  readonly isExtra?: boolean
  readonly fields: (view: ServerView, caller: Caller) => Fields
}

export function textOfSections(sections: readonly Section[], caller: Caller): Reply {
  const { server } = caller
  // Several sections need these, and they cost more than most of the others together.
  const view = { ...server, engineStats: once(server.engineStats), status: once(server.status) }
  let text = ''
  for (const { title, fields } of sections) {
    text += `${text === '' ? '' : '\r\n'}# ${title}\r\n`
    for (const field of fields(view, caller)) text += `${field[0]}:${field[1]}\r\n`
  }
  return { kind: 'text', text }
}

function once<Result>(read: () => Result): () => Result {
  let result: Result | undefined
  return () => (result ??= read())
}
