// Decides which sources share a bundle. A bundle is loaded when one of its names is first used.
//
// Code at the top level of a module runs when its bundle is loaded. So it should not use a name of a bundle that is
// needed less often, and two bundles must not need each other there. test/bundles.test.ts checks both.

/** The modules that package.json exports. Each gets a file for `import` and one for `require`. */
export const entries = [
  'lib/index.ts',
  'lib/adapters/level/index.ts',
  'lib/adapters/keyv.ts',
  'lib/adapters/unstorage.ts',
  'server/client/index.ts',
  'server/start/index.ts'
]

/** What a process or a thread runs. These belong to no bundle, and nothing imports them. */
export const programs = [
  'server/cli.ts',
  'server/core/lua/worker.ts',
  'server/core/threads/program.ts',
  'server/migration/import/redis/checksum-thread.ts'
]

/**
 * The entry files through which the server imports the library. They belong to no bundle: the build takes each name
 * straight from its source, so that its use loads only the bundle of that source.
 */
export const isInternalEntry = (source) => source.startsWith('lib/internal/')

/**
 * These load all bundles that they import, directly or not. So a running server never pauses to load code, and does
 * not need a descriptor or its package for that.
 */
export const completeBundles = ['start', 'cluster', 'shard-links', 'http', 'cli-server', 'simulation']

/**
 * The bundles that run requests, and those that each loads at once, because their names can then be constants
 * (rewrites.mjs). These imports must have no cycle.
 */
export const eagerImports = {
  'write-sets': ['base'],
  structures: ['base', 'write-sets'],
  sources: ['base'],
  eviction: ['base', 'database'],
  collections: ['base', 'structures', 'write-sets'],
  protocol: ['base'],
  lua: ['base', 'protocol'],
  server: ['auth', 'base', 'common', 'protocol', 'structures', 'write-sets']
}

/** Other packages are loaded with the bundle that imports them. These are slow to load, and are loaded when used. */
export const lazyPackages = ['aws4fetch', 'commander', 'json-p3', 'yaml']

/** Optional peer dependencies that a bundle imports. A user's bundler visits all bundles, and must not insist on these. */
export const optionalPackages = ['abstract-level']

/** The first line that matches the path without `.ts` names the bundle. */
const rules = [
  // The functions that lib/index.ts exports, and the parts that every open database has.
  ['database', /^lib\/backup\/(backups|destroy)$/],
  ['database', /^lib\/(sharing\/(threads\/owner|rpc\/messages)|collections\/calls\/(collections|orphan-gc))$/],
  ['database', /^lib\/repair\/(keys|repair|verify)$/],
  ['database', /^lib\/indexes\/(local\/(catalog|indexed-space|store)|model\/(records|spans))$/],
  ['database', /^lib\/base\/(addon|events|timers)$/],
  // The client and the command line use these without the addon.
  [
    'base',
    /^lib\/(base\/|bytes\/(codec|explained|operations|ordered|storable|text)$|collections\/structures\/(head|items|memory|subkeys|field-expiry\/trailer)$)/
  ],
  ['names', /^lib\/names\//],
  ['encryption', /^lib\/disk\/(data-key|key-files|scratch-file)$/],
  ['eviction', /^lib\/(eviction\/|database\/evictor-of$)/],
  ['structures', /^lib\/(collections\/structures\/|engine\/write\/workspace\/(counting|workspace)$)/],
  ['write-sets', /^lib\/engine\/write\/workspace\/(entry-run|key-index|member-run|run-table|write-set)$/],
  ['json', /^lib\/json\//],
  ['typed', /^lib\/collections\/api\//],
  [
    'collections',
    /^lib\/(collections\/|repair\/collections\/|database\/(exclusive-writer-of|exclusive-writes|space-copy)$)/
  ],
  ['collections', /^lib\/sharing\/rpc\/remote-collections$/],
  ['transactions', /^lib\/(database\/transaction|engine\/write\/transactions\/(attempt|read-set|iterator))$/],
  [
    'contests',
    /^lib\/engine\/write\/transactions\/(admission|contest|long-holds|recent-reads|self-conflict|write-gate|written-keys)$/
  ],
  // The command line uses this without the addon, too.
  ['temporary', /^lib\/database\/temporary-directory$/],
  ['migrations', /^lib\/(database\/migrations|components\/migrating)$/],
  ['load', /^lib\/(engine\/load\/|database\/load$)/],
  // The client checks declarations without the addon.
  ['declarations', /^lib\/indexes\/model\/(conditions|declaration|page-cursors|vector)$/],
  ['indexes', /^lib\/(indexes\/|engine\/read\/index-page$)/],
  ['sources', /^lib\/(changes\/key-counts|database\/(crash-guard-of|limited-clear|served-indexes|shared-handle))$/],
  ['sources', /^lib\/engine\/(write\/workspace\/stored-source|read\/(bitmap-scan|counted-ranges|neighbours|visit))$/],
  ['feeds', /^lib\/(changes\/|engine\/log\/entry$)/],
  ['archive', /^lib\/(backup\/archive\/|components\/archiving$|options\/archive$)/],
  ['s3', /^lib\/backup\/buckets\/aws\//],
  ['buckets', /^lib\/(backup\/buckets\/|options\/bucket$|disk\/(access|blinding)$)/],
  ['copies', /^lib\/(backup\/|repair\/|components\/copying$|database\/(\w+-copies|describe|other-stores)$)/],
  ['processes', /^lib\/sharing\/processes\//],
  ['sharing', /^lib\/(sharing\/|database\/inspector$|disk\/watch$|engine\/(read\/kept-view|tree\/manifest-tail)$)/],
  ['member', /^lib\/(member\/|engine\/(log\/entry-log|write\/applier)$)/],
  ['level', /^lib\/adapters\/level\//],
  ['adapters', /^lib\/adapters\//],
  ['database', /^lib\//],

  [
    'common',
    /^server\/(core\/store\/(store|cluster-version|space-numbers|decisions|import-record|open-import)|start\/errors)$/
  ],
  [
    'common',
    /^server\/base\/(config\/(redis-parameters|text-file|version)|net\/(addresses|keep-alive|loopback|pem|tls-causes))$/
  ],
  ['common', /^server\/base\/files\//],
  ['cli', /^server\/(cli\/(habits|program)|tooling\/terminal\/(exit|help-flags|leading-flags|output|paths))$/],
  [
    'slots',
    /^server\/base\/topology\/(slots|shards\/(health|map|map-parser|move-steps|operation|route-table|slot-set|status|suspension))$/
  ],
  // The tests of the library use these without the server.
  ['virtual-time', /^server\/simulation\/(scheduler|production\/(engine-time|stepped-disk))$/],
  ['simulation', /^server\/simulation\//],
  ['client-indexes', /^server\/client\/indexes\//],
  ['client-shards', /^server\/client\/shards\//],
  ['cli-server', /^server\/cli\/serve\/(?!redis-flags$|serve$|signals$)/],
  ['cli-support', /^server\/(tooling|cli\/serve)\//],
  ['cli-support', /^server\/migration\/(export\/formulas|import\/(entry|report))$/],
  ['cli-asn1', /^server\/cli\/certificates\/(?!certs$)/],
  ['cli-commands', /^server\/cli\/shell\/(history|shell)$/],
  ['cli-copies', /^server\/cli\/copies\//],
  ['cli-follow', /^server\/migration\/import\/redis\/follow\//],
  ['cli-aof', /^server\/migration\/import\/redis\/aof\//],
  ['cli-redis', /^server\/(migration\/import\/redis\/|cli\/source-options$)/],
  ['cli-$1', /^server\/(?:cli|migration)\/(bench|doctor|export|import|indexes|shell)\b/],
  ['cli-commands', /^server\/cli\//],
  ['shard-links', /^server\/cluster\/shards\/((links|addresses|indexes|moves)\/|sharding$|directory-marks$)/],
  ['shard-control', /^server\/cluster\/shards\/(controller|etcd)\//],
  ['shard-copies', /^server\/cluster\/shards\/copies\//],
  ['server', /^server\/(cluster\/forwarding\/|start\/server$)/],
  ['$1', /^server\/(?:base|core)\/(auth|backup|config|logging|lua|protocol|rdb)\//],
  ['$1', /^server\/(client|cluster|http|start)\//],
  ['server', /^server\//]
]

/** The name of the bundle that has this source. */
export function bundleOf(source) {
  const path = source.replace(/\.ts$/, '')
  const [name, pattern] = rules.find(([, each]) => each.test(path))
  return name.replace('$1', pattern.exec(path)[1])
}
