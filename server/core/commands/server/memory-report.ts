// MEMORY STATS, DOCTOR and MALLOC-STATS: the memory of the whole server. Like INFO, they leave out the figures of Redis that
// varve lacks.

import { integerReply, mapReply, type Reply } from '../../../base/protocol/reply.ts'
import type { Caller } from '../base/caller.ts'
import type { Command } from '../base/command.ts'
import { mayCountKeys, memory } from './info.ts'

const common = { arity: 2, flags: [], group: 'server' } as const
const text = (text: string): Reply => ({ kind: 'text', text })

/** For each field of MEMORY STATS, that of INFO. */
const infoFields = {
  'peak.allocated': 'used_memory_peak',
  'total.allocated': 'used_memory',
  'startup.allocated': 'used_memory_startup',
  'clients.normal': 'mem_clients_normal',
  'lua.caches': 'used_memory_scripts',
  'dataset.bytes': 'used_memory_dataset',
  'peak.percentage': 'used_memory_peak_perc',
  fragmentation: 'mem_fragmentation_ratio',
  'fragmentation.bytes': 'mem_fragmentation_bytes'
} as const

async function statsOf(caller: Caller): Promise<Reply> {
  const { server } = caller
  const counts: Record<string, Reply> = {}
  if (mayCountKeys(caller)) {
    await server.activity.summarize()
    counts['keys.count'] = integerReply(server.activity.summaries.reduce((sum, { keys }) => sum + keys, 0))
  }
  const info = new Map(memory(server))
  const figures = Object.entries(infoFields).map(([name, field]): [string, Reply] => {
    const value = info.get(field)
    return [
      name,
      typeof value === 'number' ? integerReply(value) : { kind: 'double', value: Number.parseFloat(`${value}`) }
    ]
  })
  return mapReply({ ...Object.fromEntries(figures), ...counts })
}

function adviceOf({ server }: Caller): Reply {
  const info = new Map(memory(server))
  const sizes = `${info.get('used_memory_rss_human')} of ${info.get('total_system_memory_human')}`
  return text(
    `The server holds ${sizes} of memory. Its data is on disk, so more keys need little more of it. ` +
      'storage.cache_size sets the size of the cache, and limits.input and limits.output bound the buffers of clients.\n'
  )
}

export const memoryReports: readonly Command[] = [
  { ...common, name: 'MEMORY STATS', summary: 'The figures of INFO memory, and the number of keys.', serve: statsOf },
  { ...common, name: 'MEMORY DOCTOR', summary: 'The memory in use, and the settings that bound it.', serve: adviceOf },
  {
    ...common,
    name: 'MEMORY MALLOC-STATS',
    summary: 'The answer of a Redis that uses the allocator of the system.',
    serve: () => text('Stats not supported for the current allocator')
  }
]
