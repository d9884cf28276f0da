// STATUS: the fields of the line protocol's STATUS as a map, for programs.
import { integerReply, textValue } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { statusFields } from './status-fields.ts'

export const status: Command = {
  name: 'STATUS',
  arity: 1,
  flags: ['fast'],
  group: 'varve',
  summary: 'The id, role and log position of the server.',
  serve: ({ server }) => ({
    kind: 'map',
    pairs: statusFields(server).map(([title, value]) => [
      textValue(title.toLowerCase().replaceAll(' ', '_')),
      typeof value === 'number' ? integerReply(value) : textValue(value)
    ])
  })
}
