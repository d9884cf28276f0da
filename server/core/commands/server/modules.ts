// The modules of Redis whose commands varve has built in. Libraries look for them in MODULE LIST, HELLO and INFO.

import type { CommandGroup } from '../../../base/protocol/description.ts'
import { arrayReply, emptyArray, integerReply, mapReply, type Reply, textValue } from '../../../base/protocol/reply.ts'
import { container } from '../base/container.ts'
import type { Fields } from './info-text.ts'

interface Module {
  readonly name: string
  /** Two decimal digits for each part. */
  readonly version: number
  readonly group: CommandGroup
}

/** Both have the version 2.6.0. It brought VECTOR_RANGE, dialect 3, JSON.MERGE and JSON.MSET; later ones add what varve lacks. */
export const modules: readonly Module[] = [
  { name: 'search', version: 2_06_00, group: 'search' },
  { name: 'ReJSON', version: 2_06_00, group: 'json' }
]

export const modulesReply = (): Reply =>
  arrayReply(
    modules.map(({ name, version }) =>
      mapReply({ name: textValue(name), ver: integerReply(version), path: textValue(''), args: emptyArray })
    )
  )

export const moduleFields = (): Fields =>
  modules.map(({ name, version }) => [
    'module',
    `name=${name},ver=${version},api=1,filters=0,usedby=[],using=[],options=[]`
  ])

export const moduleCommand = container({ name: 'MODULE', group: 'server', summary: 'The built-in modules.' }, [
  {
    name: 'MODULE LIST',
    arity: 2,
    flags: ['admin'],
    group: 'server',
    summary: 'The modules of Redis whose commands are built in.',
    serve: modulesReply
  }
])
