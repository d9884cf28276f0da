// Which command runs which file of tests. A new file needs no entry: CI runs it. An entry names a file without
// `.test.ts`, or a folder with a slash at its end, from test/ on.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { filesUnder, root } from '../scripts/support/project.mjs'
import { lastRelease } from '../scripts/support/releases.mjs'

/** `npm test` runs these files, which use each feature once. */
export const features = {
  'the addon': 'native-binding/round-trip native-binding/contract project scenarios windows/',
  'puts and gets': 'lib/database/values lib/bytes/batch lib/bytes/ordered',
  'iterators and snapshots': 'lib/engine/read/iterators lib/engine/read/snapshots',
  'expiry and counters': 'lib/engine/read/expiry lib/database/counters lib/collections/field-expiry',
  spaces: 'lib/engine/write/spaces/spaces lib/engine/write/range-deletes',
  transactions: 'lib/engine/write/conditional-writes lib/engine/write/transactions/conflicts',
  'the log and crashes': 'lib/engine/log/wal-cuts lib/campaigns/crash',
  'compaction and formats': 'lib/engine/compaction/value-files lib/engine/tree/format',
  'events of a database': 'lib/database/events',
  loads: 'lib/engine/load/load',
  'collections and streams': 'lib/collections/calls lib/collections/stream-calls lib/collections/bitmaps',
  'indexes and vectors': 'lib/indexes/indexes lib/indexes/queries lib/indexes/unique lib/indexes/nearest',
  'the change feed': 'lib/changes/changes',
  caches: 'lib/eviction/caches',
  'threads and processes': 'lib/sharing/attach lib/sharing/shared lib/sharing/refresh',
  'backups and repair': 'lib/backup/copies/backup lib/backup/archive/new-container lib/repair/',
  encryption: 'lib/database/encryption',
  adapters: 'lib/adapters/keyv lib/adapters/level lib/adapters/unstorage',
  'the built server': 'server/built-server server/start/serve server/base/config/config',
  protocols: 'server/base/protocol/resp server/base/protocol/line-client server/base/net/unix-socket',
  'users and TLS': 'server/core/auth/access server/core/auth/rules server/base/net/tls',
  'commands of Redis': `server/core/commands/commands server/core/commands/collections server/core/commands/expiries
    server/core/commands/scan server/core/commands/streams server/core/commands/geo server/core/commands/hyperloglog
    server/core/commands/dump-format server/core/commands/transaction`,
  'messages to clients': 'server/core/commands/pubsub server/core/commands/tracking',
  'JSON and search': 'server/core/commands/json server/core/commands/search/commands server/core/commands/indexes/',
  scripts: 'server/core/scripts/interpreter server/core/scripts/functions',
  'HTTP and the console': 'server/http/http server/http/rest/protocol server/http/console/api server/core/logging/log',
  'the client': 'server/client/calls server/client/leader server/core/commands/sessions',
  'the command line': 'server/cli/commands server/cli/data server/cli/cluster server/cli/shell server/cli/doctor-redis',
  'import and export':
    'server/migration/import/csv server/migration/import/json server/migration/import/aof server/migration/follow server/migration/export/export',
  clusters: 'server/cluster/raft/election server/cluster/member/node server/cluster/forwarding/waits',
  shards: 'server/cluster/shards/ownership/clients server/cluster/shards/moves/indexes',
  'the simulator': 'server/simulation/simulation'
}

/** CI leaves these files out, and the single tests that have the tag `long`. The release check runs them. */
export const longOnly = `long/
  lib/backup/archive/clones lib/backup/archive/requests lib/backup/archive/visits lib/backup/buckets/backups
  lib/backup/buckets/outages lib/backup/copies/databases lib/backup/copies/giving-way lib/campaigns/mixed-model
  lib/campaigns/tiers lib/components/short-run lib/components/starts lib/components/visits
  lib/engine/compaction/appends lib/engine/compaction/file-sizes lib/engine/load/faults
  lib/engine/read/deleted-entries lib/engine/tree/large-indexes lib/engine/tree/memory-bound
  lib/indexes/migrated-indexes lib/indexes/nulls lib/indexes/releases lib/member/small-disk
  server/client/indexes/remote server/cluster/forwarding/sentinel-notices server/cluster/member/slow-syncs
  server/cluster/shards/copies server/cluster/shards/moves/moves server/cluster/shards/moves/progress
  server/cluster/shards/queries server/cluster/shards/routing server/cluster/shards/transfers
  server/cluster/snapshots/transfer server/core/collections/bitmaps server/core/collections/clients
  server/core/commands/eviction server/core/commands/search/queries server/core/connection/close-backlog
  server/core/connection/closes server/core/connection/closes-in-one-turn server/core/execute/atomic-sections
  server/core/execute/round-trips server/core/execute/shared-saves server/core/scripts/cluster
  server/core/store/index-campaign server/core/store/index-sweeps server/http/rest/crowds server/http/rest/tokens
  server/migration/import/live server/simulation/lasting server/start/archive server/start/certificates
  server/start/collections server/start/streams
  system/adapters/level-suite system/adapters/level-threads
  system/beside-release/
  system/cli/cluster-nodes system/cli/cluster-recover system/cli/console system/cli/examples system/cli/import
  system/cli/import-stores system/cli/keys system/cli/operating system/cli/rescue system/cli/serve
  system/cli/shell-terminal system/cli/simulate system/cli/unix-socket
  system/clients/bullmq-full-disk system/clients/failover system/clients/libraries system/clients/lost-leader
  system/clients/node-redis system/clients/queue-workers system/clients/redis-tools system/clients/upstash
  system/clients/upstash-servers
  system/cluster/all-killed system/cluster/archive system/cluster/archive-takeover system/cluster/campaigns/log-groups
  system/cluster/campaigns/lost-leader system/cluster/campaigns/recovery system/cluster/changes system/cluster/cities
  system/cluster/clients system/cluster/cloned-disks system/cluster/collection-features system/cluster/disk-full
  system/cluster/drill system/cluster/embedded system/cluster/exactly-once system/cluster/growing
  system/cluster/handover system/cluster/indexes system/cluster/joining system/cluster/languages
  system/cluster/long-messages system/cluster/member-bounds system/cluster/members system/cluster/names
  system/cluster/no-room system/cluster/noise system/cluster/power-cut system/cluster/rejoining
  system/cluster/simulation system/cluster/start system/cluster/stop system/cluster/tls system/cluster/transactions
  system/cluster/verification system/cluster/verify system/cluster/wait-faults system/cluster/waits
  system/deploy/backups system/deploy/deploy system/deploy/docker-context system/deploy/documentation
  system/deploy/kubernetes system/deploy/monitoring
  system/docs/site
  system/library/archive system/library/archive-exit system/library/buckets system/library/cache-size
  system/library/campaigns/archive-healing system/library/campaigns/archive-outages
  system/library/campaigns/archive-writers system/library/campaigns/busy-crashes
  system/library/campaigns/collection-models system/library/campaigns/copy-faults system/library/campaigns/disk-full
  system/library/campaigns/encrypted/archive-visits system/library/campaigns/encrypted/damage
  system/library/campaigns/encrypted/faults system/library/campaigns/encrypted/member-crashes
  system/library/campaigns/encrypted/mixed-model system/library/campaigns/encrypted/repair
  system/library/campaigns/encrypted/short-writes system/library/campaigns/encrypted/visits
  system/library/campaigns/member-crashes system/library/campaigns/random-indexes system/library/campaigns/recovery
  system/library/campaigns/repair system/library/campaigns/short-writes system/library/campaigns/value-damage
  system/library/code-cache system/library/fake-timers system/library/few-descriptors system/library/file-systems
  system/library/full-queue system/library/long-copy system/library/many-databases system/library/metamorphic
  system/library/open-close system/library/permissions system/library/real-input system/library/refused-calls
  system/library/release-orders system/library/sharing system/library/sync-writes
  system/operations/archive system/operations/dashboard system/operations/procedures system/operations/shards
  system/processes/accounts system/processes/commands system/processes/migrations system/processes/takeover
  system/project/benchmarks system/project/dist system/project/examples system/project/published-types
  system/project/scripts system/project/shell-scripts
  system/redis/aof system/redis/aof-files system/redis/dump system/redis/export system/redis/field-expiry
  system/redis/follow system/redis/follow-guard system/redis/follow-table system/redis/live system/redis/round-trip
  system/redis/users
  system/server/acl-like-redis system/server/additions-like-redis system/server/collection-features
  system/server/console-edits system/server/console-logins system/server/console-overview system/server/differential
  system/server/encryption system/server/eviction system/server/hostile system/server/keys
  system/server/large-documents system/server/large-requests system/server/lua-like-redis
  system/server/misnamed-secrets system/server/request-shapes system/server/stopped-restore system/server/stopped-work
  system/server/watch-limit
  system/shards/archive-conflict system/shards/check system/shards/clients system/shards/command-line
  system/shards/control system/shards/controller system/shards/copies system/shards/disk-snapshots
  system/shards/embedded system/shards/etcd system/shards/faults system/shards/health system/shards/index-clients
  system/shards/indexes system/shards/links system/shards/local system/shards/lost system/shards/null-model
  system/shards/open-import system/shards/operations system/shards/ownership system/shards/socket
  system/shards/varve-client system/shards/without-etcd
  system/tutorial`

/** These stay out of CI however cheap they are: they quote the text of the sources, or need the build of a release. */
const neverInCi = 'long/ system/beside-release/'

/**
 * The parts of `npm run test:long`. Each may take 30 minutes on two cores. A file belongs to the first part that names
 * it. `programs` are scripts with their arguments.
 *
 * @type {Record<string, { tests?: string, programs?: string[] }>}
 */
export const longParts = {
  mutants: { tests: 'long/' },
  lifetimes: { tests: 'lib/campaigns/lifetimes/' },
  'mixed-model': { tests: 'lib/campaigns/' },
  metamorphic: { tests: 'system/library/metamorphic' },
  library: { tests: 'lib/ native-binding/' },
  simulation: { tests: 'server/simulation/ system/cluster/simulation' },
  commands: { tests: 'server/core/commands/' },
  server: { tests: 'server/' },
  'disk-faults': {
    tests: 'system/library/campaigns/faults system/library/campaigns/short-writes system/library/campaigns/visits'
  },
  'encrypted-faults': {
    tests: 'system/library/campaigns/encrypted/faults system/library/campaigns/encrypted/short-writes'
  },
  'member-crashes': {
    tests: 'system/library/campaigns/member-crashes system/library/campaigns/encrypted/member-crashes'
  },
  'encrypted-damage': { tests: 'system/library/campaigns/encrypted/damage system/library/campaigns/encrypted/repair' },
  encryption: { tests: 'system/library/campaigns/encrypted/' },
  damage: { tests: 'system/library/campaigns/' },
  'library-kills': { tests: 'system/library/kill system/library/power-cut' },
  processes: { tests: 'system/library/ system/processes/ system/adapters/' },
  'shard-simulation': { tests: 'system/shards/simulation system/cluster/campaigns/' },
  transactions: { tests: 'system/cluster/transactions system/cluster/changes system/cluster/indexes' },
  // The next five files fill both cores, or count on no needless election, so each runs alone.
  noise: { tests: 'system/cluster/noise' },
  drill: { tests: 'system/cluster/drill' },
  partitions: { tests: 'system/cluster/partition' },
  'cluster-stops': { tests: 'system/cluster/stop' },
  languages: { tests: 'system/cluster/languages' },
  'cluster-kills': { tests: 'system/cluster/kill system/cluster/archive' },
  'cluster-restarts': {
    tests: `system/cluster/all-killed system/cluster/power-cut system/cluster/clients system/cluster/exactly-once
      system/cluster/waits`
  },
  cluster: { tests: 'system/cluster/' },
  shards: { tests: 'system/shards/' },
  differential: { tests: 'system/server/differential' },
  'request-shapes': { tests: 'system/server/request-shapes' },
  clients: { tests: 'system/clients/ system/redis/ system/server/' },
  operations: { tests: 'system/operations/' },
  upgrades: { tests: 'system/released/ system/beside-release/', programs: ['scripts/releases.mjs'] },
  benchmarks: { tests: 'system/project/benchmarks' },
  // These benchmarks limit only bytes, descriptors and threads, so they need no idle machine.
  resources: { programs: ['bench/run.mjs amplification', 'bench/run.mjs databases', 'bench/run.mjs descriptors'] },
  'io-threads': {
    programs: ['scripts/with-io-threads.mjs scripts/test.mjs test/server/ test/system/server/ test/system/clients/']
  },
  project: { tests: 'system/', programs: ['scripts/lint.mjs --only=units'] },
  native: {
    programs: [
      'scripts/native-tests.mjs',
      'scripts/native-tests.mjs --sanitize=address,undefined',
      'scripts/native-tests.mjs --sanitize=thread'
    ]
  },
  coverage: { programs: ['scripts/coverage.mjs'] },
  package: {
    programs: [
      'scripts/runtimes.mjs',
      'scripts/smoke.mjs --from-source',
      'scripts/installs.mjs',
      'scripts/bundlers.mjs'
    ]
  },
  'first-try': {
    programs: ['scripts/first-try.mjs', 'scripts/first-try.mjs --compiler=conda-forge']
  },
  scripts: { programs: ['scripts/check-scripts.mjs'] },
  deploy: { programs: ['scripts/check-deploy.mjs', 'scripts/deploy-drill.mjs'] },
  // It needs `npm run prebuilds` first.
  platforms: { programs: ['scripts/platforms.mjs', 'scripts/wine.mjs'] }
}

const withIoThreads = [
  ...['client-connection', 'closes', 'late-readers', 'limits'].map((name) => `server/core/connection/${name}`),
  ...['io-threads', 'large-requests'].map((name) => `system/server/${name}`)
].map((name) => `test/${name}.test.ts`)

/** `npm run test:long -- --release` runs every test that CI leaves out, at its short size. These lists complete its plan. */
export const releaseCheck = {
  /** CI may skip these files, because they need mounts, devices, strace or namespaces. So the check runs them whole. */
  privileged: `lib/backup/copies/backup system/cluster/partition system/deploy/volume system/library/disk-full
    system/library/failing-sync system/library/power-cut`,
  /** The releases that test/system/beside-release/ runs. */
  builds: ['0.8.0', lastRelease.version],
  /** These files fill both cores, or count on no needless election, so nothing runs beside them. */
  alone: `system/cluster/noise system/cluster/drill system/cluster/partition system/cluster/languages
    system/server/console-browser`,
  /** Each runs alone, after the tests. */
  programs: [
    'scripts/lint.mjs --only=cppcheck',
    'scripts/native-tests.mjs --sanitize=address,undefined --addon --short',
    'scripts/asan-tests.mjs',
    'scripts/native-tests.mjs --sanitize=thread --short',
    `scripts/with-io-threads.mjs scripts/test.mjs test/server/base/net/ ${withIoThreads.join(' ')}`,
    'scripts/check-docker.mjs',
    'bench/run.mjs elections --only=load --rounds=10 --report-times',
    'bench/run.mjs archive --only=loss,cluster --count=3 --report-times',
    'bench/run.mjs regressions --report-times'
  ],
  /** The campaigns against loss of data. Each runs once, whole and with its fixed seeds. */
  campaigns: `lib/campaigns/crash lib/campaigns/mixed-model system/library/metamorphic
    system/library/kill system/library/power-cut
    system/library/campaigns/faults system/library/campaigns/short-writes system/library/campaigns/damage
    system/library/campaigns/repair system/library/campaigns/busy-crashes system/library/campaigns/copy-faults
    system/library/campaigns/member-crashes system/library/campaigns/visits system/library/campaigns/archive-visits
    system/library/campaigns/encrypted/
    server/simulation/simulation server/simulation/lasting system/cluster/simulation system/shards/simulation
    system/cluster/kill system/cluster/all-killed system/cluster/power-cut system/cluster/exactly-once
    system/cluster/transactions system/cluster/partition`,
  /** The skips that a release may have, with their reasons. Those of test/skips.txt apply only to CI. */
  skips: {
    'released data': 'It is not part of this repository.',
    'released API': 'Its programs are not part of this repository.',
    'raft conformance': 'Its files are not part of this repository.',
    powershell: 'Debian does not have it.',
    'redis-py': 'It comes from PyPI.',
    'go-redis': 'It needs a checkout of that client.',
    Jedis: 'It comes from Maven Central.',
    'StackExchange.Redis': 'It comes from NuGet.'
  }
}

export const entriesOf = (list = '') => list.split(/\s+/).filter(Boolean)

/** @type {(list?: string) => (path: string) => boolean} */
export function isIn(list) {
  const paths = entriesOf(list).map((entry) => `test/${entry}`)
  const folders = paths.filter((path) => path.endsWith('/'))
  const files = new Set(paths.map((path) => `${path}.test.ts`))
  return (path) => files.has(path) || folders.some((folder) => path.startsWith(folder))
}

/** All files of tests except test/tidy.test.ts, which is a part of `npm run lint`. */
export const testFiles = filesUnder('test', (name) => name.endsWith('.test.ts') && name !== 'tidy.test.ts')

const isFeature = isIn(Object.values(features).join(' '))
const isSystem = isIn('system/')
export const isLongOnly = isIn(longOnly)

/** The files that CI runs, in three sets that have no file in common. */
export const tiers = {
  features: testFiles.filter(isFeature),
  unit: testFiles.filter((path) => !isFeature(path) && !isSystem(path) && !isLongOnly(path)),
  system: testFiles.filter((path) => isSystem(path) && !isLongOnly(path))
}

const textOf = (path) => readFileSync(resolve(root, path), 'utf8')

/** Whether the file gives a test the tag `long`. test/support/reporter.ts fails a file whose tag this does not find. */
export const hasTaggedTests = (path) => /\btags\b.*'long'/.test(textOf(path))

/** Whether CI runs fewer cases of the file, or smaller ones. */
export const isSmallerInCi = (path) => textOf(path).includes("/ci-size.ts'")

/** Whether `npm run test:long` runs more of this file than CI does. */
export const hasLongForm = (path) =>
  isLongOnly(path) || hasTaggedTests(path) || isSmallerInCi(path) || textOf(path).includes("/campaign.ts'")

export const longPartOf = (path) => Object.keys(longParts).find((name) => isIn(longParts[name].tests)(path))

/** The files that a run of a tier leaves out. Without a tier it is none. */
export const filesOutside = (tier) =>
  tier === undefined ? [] : [...testFiles.filter((path) => !tiers[tier].includes(path)), 'test/tidy.test.ts']

/** Whether CI leaves out tests of this file, and only because of their time. */
export const isLeftOutForItsTime = (path) =>
  testFiles.includes(path) && (isLongOnly(path) || hasTaggedTests(path)) && !isIn(neverInCi)(path)
