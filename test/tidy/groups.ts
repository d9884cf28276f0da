// The table that defines which folder may import which. A folder in the table includes its subfolders, so only a new
// folder at the top of a layer needs an entry. The entries `lib`, `server` and `native` concern only the files directly
// in these folders.

export interface Group {
  readonly name: string
  readonly files: RegExp
  readonly imports: readonly string[]
}

const core = (...folders: string[]): string[] => folders.map((folder) => `native/core/${folder}`)

const server = (folders: string): string[] => folders.split(' ').map((folder) => `server/${folder}`)
const commands = (folders: string): string[] => server(folders.replace(/\S+/g, 'commands/$&'))

/** What every definition of a command may use. */
const forCommands = [
  'lib',
  'lib/base',
  'lib/collections',
  ...server('protocol store auth topology services commands/base')
]

/** For each folder, the other folders that its files may import. */
const layers: Readonly<Record<string, readonly string[]>> = {
  'lib/base': [],
  'lib/bytes': ['lib/base'],
  'lib/collections': ['lib/base', 'lib/bytes'],
  // The classes of collections that users hold, also in `varve/client`.
  'lib/typed': ['lib/base', 'lib/bytes', 'lib/collections'],
  'lib/disk': ['lib/base'],
  'lib/options': ['lib/base', 'lib/bytes'],
  'lib/log': ['lib/base', 'lib/bytes', 'lib/disk'],
  'lib/tree': ['lib/base', 'lib/bytes', 'lib/disk', 'lib/options'],
  'lib/compaction': ['lib/base', 'lib/disk', 'lib/options', 'lib/log', 'lib/tree'],
  'lib/read': ['lib/base', 'lib/bytes', 'lib/collections', 'lib/disk', 'lib/tree'],
  'lib/buckets': ['lib/base', 'lib/disk', 'lib/options'],
  'lib/copies': ['lib/base', 'lib/buckets', 'lib/disk', 'lib/options', 'lib/log', 'lib/tree'],
  'lib/write': [
    'lib/base',
    'lib/bytes',
    'lib/collections',
    'lib/disk',
    'lib/options',
    'lib/log',
    'lib/tree',
    'lib/compaction',
    'lib/read'
  ],
  'lib/waits': ['lib/base', 'lib/write'],
  'lib/indexes': ['lib/base', 'lib/bytes', 'lib/disk', 'lib/log', 'lib/read', 'lib/write'],
  'lib/changes': ['lib/base', 'lib/bytes', 'lib/disk', 'lib/log', 'lib/tree', 'lib/read', 'lib/write', 'lib/indexes'],
  'lib/threads': [
    'lib/typed',
    'lib/changes',
    'lib/base',
    'lib/bytes',
    'lib/disk',
    'lib/options',
    'lib/log',
    'lib/tree',
    'lib/compaction',
    'lib/read',
    'lib/write'
  ],
  'lib/processes': [
    'lib/base',
    'lib/disk',
    'lib/options',
    'lib/log',
    'lib/tree',
    'lib/read',
    'lib/indexes',
    'lib/threads'
  ],
  'lib/archive': [
    'lib/base',
    'lib/buckets',
    'lib/changes',
    'lib/compaction',
    'lib/copies',
    'lib/disk',
    'lib/log',
    'lib/options',
    'lib/tree'
  ],
  'lib/database': [
    'lib/archive',
    'lib/buckets',
    'lib/processes',
    'lib/waits',
    'lib/collections',
    'lib/typed',
    'lib/threads',
    'lib/indexes',
    'lib/changes',
    'lib/base',
    'lib/bytes',
    'lib/disk',
    'lib/options',
    'lib/log',
    'lib/tree',
    'lib/compaction',
    'lib/read',
    'lib/copies',
    'lib/write'
  ],
  // The storage of a cluster member. Its write-ahead log is the log of the Raft group.
  'lib/replica': [
    'lib/archive',
    'lib/base',
    'lib/bytes',
    'lib/disk',
    'lib/options',
    'lib/log',
    'lib/tree',
    'lib/read',
    'lib/copies',
    'lib/write',
    'lib/database'
  ],
  // lib/index.ts, the public API.
  lib: [
    'lib/archive',
    'lib/typed',
    'lib/indexes',
    'lib/changes',
    'lib/base',
    'lib/bytes',
    'lib/options',
    'lib/read',
    'lib/copies',
    'lib/write',
    'lib/database'
  ],
  'lib/adapters': ['lib', 'lib/base', 'lib/bytes', 'lib/options'],

  'server/protocol': ['lib/base'],
  'server/rdb': ['lib/base', 'lib/bytes', 'lib/collections'],
  'server/net': ['lib/base'],
  'server/topology': [],
  'server/backup': ['lib'],
  'server/shards/copies': ['lib', 'lib/base', 'lib/buckets', 'lib/database', ...server('store topology')],
  'server/shards/moves': [
    'lib',
    'lib/base',
    'lib/bytes',
    'lib/changes',
    'lib/collections',
    'lib/write',
    ...server('cluster/member logging net services store topology')
  ],
  'server/config': ['lib/base', 'lib/options', 'server/net'],
  'server/store': [
    'lib/waits',
    'lib/collections',
    'lib',
    'lib/base',
    'lib/bytes',
    'lib/changes',
    'lib/database',
    'lib/write',
    ...server('net protocol topology')
  ],
  'server/auth': ['lib/base', ...server('net protocol store')],
  'server/client': ['lib/base', 'lib/typed', 'lib/write', ...server('net protocol store topology')],
  'server/lua': server('protocol store'),
  'server/services': [
    'lib',
    'lib/base',
    'lib/collections',
    'lib/waits',
    'lib/write',
    ...server('auth protocol store topology')
  ],
  'server/commands/base': [
    'lib',
    'lib/base',
    'lib/collections',
    'lib/write',
    ...server('auth backup lua protocol services store topology')
  ],
  'server/commands/strings': forCommands,
  'server/commands/bitmaps': forCommands,
  'server/commands/hashes': forCommands,
  'server/commands/lists': forCommands,
  'server/commands/sets': forCommands,
  'server/commands/sorted-sets': forCommands,
  'server/commands/streams': forCommands,
  'server/commands/geo': [...forCommands, ...commands('sorted-sets')],
  'server/commands/hyperloglog': forCommands,
  'server/commands/keys': [...forCommands, 'server/net', 'server/rdb'],
  'server/commands/sessions': forCommands,
  'server/commands/pubsub': forCommands,
  'server/commands/cluster': forCommands,
  'server/commands/transactions': [...forCommands, ...commands('keys')],
  'server/commands/scripting': [...forCommands, 'server/lua', ...commands('keys')],
  'server/commands/server': [...forCommands, 'server/backup', ...commands('cluster')],
  'server/commands/connection': [...forCommands, ...commands('pubsub server')],
  // The tables of all commands.
  'server/commands': [
    ...forCommands,
    'server/commands/bitmaps',
    ...commands(
      'strings hashes lists sets sorted-sets streams geo hyperloglog keys sessions pubsub cluster transactions scripting server connection'
    )
  ],
  'server/execute': [
    ...forCommands,
    'lib/waits',
    'lib/write',
    ...server('lua commands commands/pubsub commands/sessions commands/connection')
  ],
  'server/connection': ['lib/base', ...server('auth net protocol store services commands commands/base execute')],
  'server/cluster/forwarding': server(
    'protocol store topology services commands/base commands/cluster commands/pubsub execute connection'
  ),
  'server/logging': server('config lua services'),
  'server/http': [
    'lib',
    'lib/base',
    'lib/collections',
    ...server('auth backup net protocol store topology services commands commands/base commands/cluster execute'),
    ...commands('keys strings')
  ],
  // `varve console`, which reads a directory without a server.
  'server/http/console/directory': [
    'lib',
    'lib/base',
    'lib/bytes',
    'lib/database',
    ...server('auth http net services store')
  ],
  'server/shards/links': server('cluster/transport logging net store topology'),
  'server/shards': server('cluster/member config logging net shards/controller shards/links shards/moves topology'),
  'server/shards/etcd': server('config net topology'),
  'server/shards/controller': server('config logging net shards/etcd store topology'),
  'server/cluster/raft': [],
  'server/cluster/transport': ['server/net', 'server/cluster/raft'],
  'server/cluster/snapshots': [
    'lib/replica',
    'server/topology',
    'server/net',
    'server/cluster/raft',
    'server/cluster/transport'
  ],
  'server/cluster/member': [
    'lib/collections',
    'lib',
    'lib/base',
    'lib/changes',
    'lib/collections',
    'lib/write',
    'lib/replica',
    'server/topology',
    'server/net',
    'server/cluster/raft',
    'server/cluster/snapshots',
    'server/cluster/transport',
    'server/store'
  ],
  // The simulator replaces the disks, the threads and the time of the engine.
  'server/simulation': [
    'lib',
    'lib/base',
    'lib/collections',
    'lib/database',
    'lib/disk',
    'lib/options',
    'lib/replica',
    'server/cluster/raft',
    'server/cluster/member',
    'server/cluster/transport',
    'server',
    'server/net',
    'server/protocol',
    'server/shards/moves',
    'server/store',
    'server/topology'
  ],
  // server/server.ts, which connects the parts.
  server: [
    ...server(
      'auth backup config net protocol store topology lua services commands execute connection cluster/forwarding'
    ),
    ...commands('base pubsub')
  ],
  // `varve/server`, which starts and stops all parts of a server, also for `varve serve`.
  'server/embed': [
    'lib',
    'lib/base',
    'lib/bytes',
    'lib/collections',
    'lib/database',
    'server',
    'server/auth',
    'server/backup',
    'server/shards',
    'server/shards/copies',
    'server/client',
    'server/cluster/member',
    'server/config',
    'server/connection',
    'server/http',
    'server/logging',
    'server/net',
    'server/protocol',
    'server/store',
    'server/topology'
  ],
  'server/cli': [
    'server/shards/etcd',
    'server/embed',
    'lib',
    'lib/base',
    'lib/buckets',
    'lib/bytes',
    'lib/collections',
    'lib/database',
    'server',
    'server/auth',
    'server/backup',
    'server/shards/copies',
    'lib/replica',
    'server/client',
    'server/topology',
    'server/commands',
    ...commands('base streams'),
    'server/config',
    'server/execute',
    'server/http',
    'server/http/console/directory',
    'server/logging',
    'server/lua',
    'server/net',
    'server/protocol',
    'server/rdb',
    'server/cluster/member',
    'server/simulation',
    'server/store'
  ],
  // The program `varve`.
  'server/cli.ts': ['server/cli'],

  // The sources of libraries, which the build copies there.
  'native/vendor': [],
  'native/core/util': [],
  'native/core/entry': core('util'),
  'native/core/file': core('util'),
  'native/core/block': [...core('util', 'entry'), 'native/vendor'],
  'native/core/memtable': core('util', 'entry', 'block'),
  'native/core/table': core('util', 'entry', 'file', 'block'),
  'native/core/wal': core('util', 'entry', 'file', 'memtable'),
  'native/core/read': core('util', 'entry', 'block', 'memtable', 'table'),
  'native/core/compaction': core('util', 'entry', 'memtable', 'table', 'read'),
  'native/core/archive': core('util', 'block', 'memtable', 'wal'),
  'native/core/salvage': core('util', 'entry', 'file', 'block', 'memtable', 'table', 'wal', 'compaction'),
  // The engine, which connects the parts, and the ports through which threads share it.
  'native/core': core('util', 'file', 'block', 'memtable', 'table', 'wal', 'read'),
  'native/testing': core('util', 'file'),
  'native/net': core('util'),
  'native/binding': [
    ...core('util', 'entry', 'file', 'block', 'memtable', 'table', 'wal', 'read', 'compaction', 'salvage', 'archive'),
    'native/core',
    'native/testing',
    'native/net'
  ],
  // native/addon.cc, the entry point of the addon.
  native: ['native/binding', 'native/core/util', 'native/net']
}

function pattern(name: string): RegExp {
  if (name.endsWith('.ts')) return new RegExp(`^${name}$`)
  return new RegExp(name.includes('/') ? `^${name}/` : `^${name}/[^/]+$`)
}

export const groups: readonly Group[] = Object.entries(layers)
  .sort(([a], [b]) => b.length - a.length)
  .map(([name, imports]) => ({ name, files: pattern(name), imports }))

/** Returns the group of a file; undefined if the table has no entry for it. */
export function groupOf(path: string, table: readonly Group[] = groups): Group | undefined {
  return table.find((group) => group.files.test(path))
}
