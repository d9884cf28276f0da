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
const lib = (folders: string): string[] => folders.split(' ').map((folder) => `lib/${folder}`)

/** For each folder, the other folders that its files may import. */
const layers: Readonly<Record<string, readonly string[]>> = {
  'lib/base': [],
  'lib/bytes': lib('base'),
  'lib/disk': lib('base'),
  'lib/options': lib('base bytes'),
  'lib/collections/structures': lib('base bytes'),
  'lib/collections/api': lib('base bytes collections/structures'),
  'lib/engine/log': lib('base bytes disk'),
  'lib/engine/tree': lib('base disk options'),
  'lib/engine/compaction': lib('base disk options engine/log engine/tree'),
  'lib/engine/read': lib('base bytes disk collections/structures engine/tree'),
  'lib/engine/write': lib(
    'base bytes disk options collections/structures engine/log engine/tree engine/compaction engine/read'
  ),
  'lib/indexes': lib('base bytes disk engine/log engine/read engine/write'),
  'lib/changes': lib('base bytes disk engine/log engine/tree engine/read engine/write indexes'),
  'lib/collections/waits': lib('base engine/write'),
  'lib/collections/calls': [
    ...lib('base bytes options collections/structures collections/api engine/tree engine/read engine/write'),
    ...lib('collections/waits')
  ],
  'lib/backup/buckets': lib('base disk options'),
  'lib/backup/copies': lib('base disk options engine/tree backup/buckets'),
  'lib/backup/archive': lib(
    'base disk options engine/log engine/tree engine/compaction changes backup/buckets backup/copies'
  ),
  'lib/repair/files': lib('base disk options engine/log engine/tree backup/copies'),
  'lib/components': [
    ...lib('base disk options engine/log engine/tree engine/compaction engine/read engine/write changes'),
    ...lib('indexes collections/calls backup/buckets backup/copies backup/archive')
  ],
  'lib/backup': lib('bytes engine/write backup/copies backup/archive'),
  'lib/sharing/readers': lib('base disk options engine/log engine/tree engine/read indexes changes components'),
  'lib/sharing/rpc': [
    ...lib('base bytes disk options collections/api engine/log engine/tree engine/read engine/write changes'),
    ...lib('collections/calls components')
  ],
  'lib/sharing/threads': lib(
    'base disk options engine/tree engine/compaction engine/read indexes components sharing/rpc'
  ),
  'lib/sharing/processes': [
    ...lib('base disk options engine/log engine/tree engine/read engine/write indexes backup/copies components'),
    ...lib('sharing/rpc')
  ],
  'lib/database': [
    ...lib('base bytes disk options collections/structures engine/log engine/compaction engine/read engine/write'),
    ...lib('indexes changes collections/waits collections/calls backup/copies components'),
    ...lib('engine/tree sharing/readers sharing/rpc sharing/threads'),
    ...lib('sharing/processes')
  ],
  'lib/repair': [
    ...lib('base disk options collections/structures engine/log engine/tree engine/read engine/write'),
    ...lib('collections/calls backup/copies repair/files components database')
  ],
  'lib/member': [
    ...lib('base bytes disk options engine/log engine/tree engine/read engine/write backup/copies backup/archive'),
    ...lib('components database')
  ],
  'lib/adapters': ['lib', ...lib('base bytes options')],
  lib: [
    ...lib('base bytes options collections/api engine/read engine/write indexes changes collections/calls'),
    ...lib('backup/copies backup/archive repair/files components backup database repair')
  ],
  'server/protocol': lib('base'),
  'server/transfer/rdb': lib('base collections/structures'),
  'server/files': [],
  'server/net': lib('base'),
  'server/topology': [...lib('base'), ...server('peers')],
  'server/peers': lib('base'),
  'server/backup': ['lib', ...lib('base')],
  'server/shards/copies': ['lib', ...lib('base backup/buckets database'), ...server('topology store')],
  'server/shards/moves': [
    'lib',
    ...lib('base bytes collections/structures engine/write changes'),
    ...server('net topology peers store services logging cluster/member')
  ],
  'server/config': [...lib('base options'), ...server('net')],
  'server/store': [
    'lib',
    ...lib('base bytes collections/structures engine/write changes collections/waits database'),
    ...server('protocol net topology')
  ],
  'server/auth': [...lib('base'), ...server('protocol net store')],
  'server/client': [...lib('base collections/api engine/write'), ...server('protocol net topology store')],
  'server/lua': server('protocol store'),
  'server/services': [
    'lib',
    ...lib('base collections/structures engine/write collections/waits'),
    ...server('protocol topology peers store auth')
  ],
  'server/commands/base': [
    'lib',
    ...lib('base collections/structures engine/write'),
    ...server('protocol topology backup store auth lua services')
  ],
  'server/commands/strings': server('protocol commands/base'),
  'server/commands/bitmaps': [...lib('collections/structures'), ...server('protocol commands/base')],
  'server/commands/hashes': [...lib('base'), ...server('protocol commands/base')],
  'server/commands/lists': [...lib('collections/structures'), ...server('protocol commands/base')],
  'server/commands/sets': [...lib('collections/structures'), ...server('protocol commands/base')],
  'server/commands/sorted-sets': [...lib('collections/structures'), ...server('protocol commands/base')],
  'server/commands/streams': [...lib('collections/structures'), ...server('protocol commands/base')],
  'server/commands/geo': [...lib('collections/structures'), ...server('protocol commands/base commands/sorted-sets')],
  'server/commands/hyperloglog': server('protocol auth commands/base'),
  'server/commands/keys': [
    ...lib('base collections/structures'),
    ...server('protocol transfer/rdb net topology store auth services commands/base')
  ],
  'server/commands/sessions': server('protocol store services commands/base'),
  'server/commands/pubsub': server('protocol topology store auth services commands/base'),
  'server/commands/cluster': [...lib('base'), ...server('protocol topology auth services commands/base')],
  'server/commands/transactions': server('protocol store commands/base commands/keys'),
  'server/commands/scripting': [...lib('base'), ...server('protocol auth lua commands/base commands/keys')],
  'server/commands/server': [
    'lib',
    ...lib('collections/structures'),
    ...server('config protocol topology backup store auth services commands/base commands/cluster')
  ],
  'server/commands/connection': server('protocol auth services commands/base commands/pubsub commands/server'),
  'server/commands': [
    ...lib('collections/structures'),
    ...server('protocol store commands/base commands/strings commands/bitmaps commands/hashes commands/lists'),
    ...server('commands/sets commands/sorted-sets commands/streams commands/geo commands/hyperloglog commands/keys'),
    ...server('commands/sessions commands/pubsub commands/cluster commands/transactions commands/scripting'),
    ...server('commands/server commands/connection')
  ],
  'server/execute': [
    ...lib('base collections/structures engine/write collections/waits collections/calls'),
    ...server('protocol topology store auth lua services commands/base commands/sessions commands/pubsub'),
    ...server('commands/connection commands')
  ],
  'server/connection': [...lib('base'), ...server('protocol net store auth services commands/base commands execute')],
  'server/forwarding': [
    ...lib('base'),
    ...server('protocol topology peers store services commands/base commands/pubsub commands/cluster execute'),
    ...server('connection')
  ],
  'server/logging': server('config lua services'),
  'server/http': ['lib', ...server('net topology backup services')],
  'server/console': [
    'lib',
    ...lib('base collections/structures'),
    ...server('protocol net topology store auth services commands/base commands/keys commands/cluster commands'),
    ...server('execute http')
  ],
  'server/console/directory': ['lib', ...lib('bytes database'), ...server('net store auth services http console')],
  'server/shards/links': [...lib('base'), ...server('net topology peers store logging cluster/transport')],
  'server/shards': server('net topology shards/moves config logging shards/links shards/controller cluster/member'),
  'server/shards/etcd': [...lib('base'), ...server('net config')],
  'server/shards/controller': [...lib('base'), ...server('net topology config store logging shards/etcd')],
  'server/cluster/raft': [],
  'server/cluster/transport': [...lib('base'), ...server('peers net cluster/raft')],
  'server/cluster/snapshots': [...lib('base member'), ...server('net peers cluster/raft cluster/transport')],
  'server/cluster/member': [
    'lib',
    ...lib('base collections/structures engine/write changes member'),
    ...server('files net topology peers store cluster/raft cluster/transport cluster/snapshots')
  ],
  'server/simulation': [
    'lib',
    'server',
    ...lib('base disk options collections/structures repair member'),
    ...server('protocol net topology shards/moves store cluster/raft cluster/transport cluster/member')
  ],
  server: [
    ...server('protocol net topology backup config store auth lua services commands/base commands/pubsub commands'),
    ...server('execute connection forwarding')
  ],
  'server/start': [
    'lib',
    'server',
    ...lib('base database'),
    ...server('protocol net topology backup shards/copies config store auth client connection logging http console'),
    ...server('shards cluster/member')
  ],
  'server/cli/terminal': ['lib', ...lib('base'), ...server('net start')],
  'server/cli/local': [
    'lib',
    ...lib('base database'),
    ...server('topology backup shards/copies config store cluster/member start cli/terminal')
  ],
  'server/cli/connection': [
    ...lib('base collections/structures'),
    ...server('files protocol transfer/rdb net topology config store client cli/terminal cli/local')
  ],
  'server/transfer': [
    'lib',
    'server',
    ...lib('base bytes collections/structures collections/calls database'),
    ...server('files protocol transfer/rdb net topology shards/copies config store auth lua commands/base'),
    ...server('commands/streams commands execute start cli/terminal cli/local cli/connection')
  ],
  'server/cli': [
    'lib',
    'server',
    ...lib('base collections/structures backup/buckets backup repair member'),
    ...server('files protocol net topology backup shards/copies config store auth client commands logging'),
    ...server('console/directory shards/etcd cluster/member simulation start cli/terminal cli/local cli/connection'),
    ...server('transfer')
  ],
  'server/cli.ts': server('cli/terminal cli'),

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
