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
  const texts = sections.map(({ title, fields }) =>
    [`# ${title}\r\n`, ...fields(caller.server, caller).map(([name, value]) => `${name}:${value}\r\n`)].join('')
  )
  return { kind: 'text', text: texts.join('\r\n') }
}
