// CONFIG: varve's parameters under their names in Redis. Parameters without an effect are left out, except for a few
// that tools read to learn that a feature is off, or set to tune lists and sets.

import type { Thresholds } from '../../../../lib/internal/collections.ts'
import { redisParameters } from '../../../base/config/redis-parameters.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { globOf } from '../../../base/protocol/glob.ts'
import { errorReply, ok, type Reply, textValue } from '../../../base/protocol/reply.ts'
import { lastLeaderOf, leads } from '../../../base/topology/view.ts'
import { isNotificationSetting } from '../../services/notifications/notifications.ts'
import { quotaPolicies } from '../../services/quota.ts'
import { databaseIndexes } from '../../store/store.ts'
import type { ServerView } from '../base/caller.ts'
import { type Command, refusedCommand } from '../base/command.ts'
import { container } from '../base/container.ts'
import { eachArgument, type Pausing, withPauses } from '../base/many-arguments.ts'
import { wholeNumberOf } from '../base/number.ts'
import {
  bulkLimit,
  clientMemory,
  maxmemory,
  outputBufferLimit,
  queryBufferLimit,
  sparseSketchLimit
} from './config-sizes.ts'

interface Parameter {
  readonly get: (server: ServerView) => string | number
  /** Left out: the parameter cannot be changed while the server runs. */
  readonly set?: Setting | TextSetting
}

interface Setting {
  readonly min: number
  readonly max: number
  readonly assign: (server: ServerView, value: number) => void
}

type TextSetting = (text: string, server: ServerView) => Change | string

const keyspaceEvents: Parameter = {
  get: ({ activity }) => activity.notifications.setting,
  set: (text) => {
    if (!isNotificationSetting(text)) return "Invalid event class character. Use 'Ag$lshzxeKEtmdnoc'."
    return ({ activity }) => {
      activity.notifications.setting = text
    }
  }
}

const maxmemoryPolicy: Parameter = {
  get: ({ activity }) => activity.quota.policy,
  set: (text, { activity: { quota } }) => {
    const policy = quotaPolicies.find((name) => name === text.toLowerCase())
    if (policy === undefined) return `argument(s) must be one of the following: ${quotaPolicies.join(', ')}`
    return () => {
      quota.policy = policy
    }
  }
}

const yesOrNo = (
  isOn: (server: ServerView) => boolean,
  turn: (server: ServerView, isOn: boolean) => unknown
): Parameter => ({
  get: (server) => (isOn(server) ? 'yes' : 'no'),
  set: (text) =>
    /^(yes|no)$/i.test(text) ? (server) => turn(server, text.toLowerCase() === 'yes') : "argument must be 'yes' or 'no'"
})

const replyOff = yesOrNo(
  ({ activity }) => activity.allowsReplyOff,
  ({ activity }, allowsReplyOff) => Object.assign(activity, { allowsReplyOff })
)

const latencyTracking = yesOrNo(
  ({ statistics }) => statistics.latency.isShown,
  ({ statistics }, isShown) => Object.assign(statistics.latency, { isShown })
)

const latencyPercentiles: Parameter = {
  get: ({ statistics }) => statistics.latency.percentiles.join(' '),
  set: (text) => {
    const percentiles = (text.length > 1_000 ? [text] : (text.match(/\S+/g) ?? [])).map(Number)
    if (!percentiles.every((percent) => percent >= 0 && percent <= 100))
      return 'argument must be a short list of numbers from 0 to 100'
    return ({ statistics }) => Object.assign(statistics.latency, { percentiles })
  }
}

/** Empty except on a follower. */
const leaderAddress: Parameter = {
  get: ({ cluster }) => {
    const leader = cluster === undefined || leads(cluster.view) ? undefined : lastLeaderOf(cluster.view)
    return leader === undefined ? '' : `${leader.host} ${leader.port}`
  }
}

const fixed = (value: string | number): Parameter => ({ get: () => value })
const countMax = 2 ** 31 - 1

const scriptTime = (name: 'timeoutMs' | 'busyAfterMs'): Parameter => ({
  get: ({ scripts }) => scripts[name],
  set: {
    min: 0,
    max: countMax,
    assign: ({ scripts }, ms) => {
      scripts[name] = ms
      if (name === 'busyAfterMs') scripts.refusesAll = true
    }
  }
})

/** Under its name in Redis 7, and under the former one. */
function threshold(name: string, field: keyof Thresholds): [string, Parameter][] {
  const assign = ({ activity }: ServerView, value: number): void => {
    activity.thresholds = { ...activity.thresholds, [field]: value }
  }
  const parameter: Parameter = {
    get: ({ activity }) => activity.thresholds[field],
    set: { min: 0, max: Number.MAX_SAFE_INTEGER, assign }
  }
  return [...new Set([name, name.replace('listpack', 'ziplist')])].map((each) => [each, parameter])
}

const tuning = (field: keyof ServerView['activity']['tuning'], min: number): Parameter => ({
  get: ({ activity }) => activity.tuning[field],
  set: {
    min,
    max: countMax,
    assign: ({ activity }, value) => {
      activity.tuning[field] = value
    }
  }
})

const parameters: ReadonlyMap<string, Parameter> = new Map<string, Parameter>([
  ['appendonly', fixed('yes')],
  ['bind', { get: ({ host }) => host }],
  ['busy-reply-threshold', scriptTime('busyAfterMs')],
  ['client-output-buffer-limit', outputBufferLimit],
  ['client-query-buffer-limit', queryBufferLimit],
  ['client-reply-off', replyOff],
  ['cluster-enabled', fixed('no')],
  ['daemonize', fixed('no')],
  ['databases', fixed(databaseIndexes.length)],
  ...threshold('hash-max-listpack-entries', 'hashEntries'),
  ...threshold('hash-max-listpack-value', 'hashValueBytes'),
  ['hll-sparse-max-bytes', sparseSketchLimit],
  [
    'latency-monitor-threshold',
    {
      get: ({ slowLog }) => slowLog.spikes.thresholdMs,
      set: {
        min: 0,
        max: countMax,
        assign: ({ slowLog }, ms) => {
          slowLog.spikes.thresholdMs = ms
        }
      }
    }
  ],
  ['io-threads', { get: ({ ioThreads }) => ioThreads }],
  ['latency-tracking', latencyTracking],
  ['latency-tracking-info-percentiles', latencyPercentiles],
  ['list-compress-depth', tuning('listCompressDepth', 0)],
  ['list-max-listpack-size', tuning('listSize', -countMax - 1)],
  ['list-max-ziplist-size', tuning('listSize', -countMax - 1)],
  ['lua-time-limit', scriptTime('busyAfterMs')],
  [
    'maxclients',
    {
      get: ({ limits }) => limits.connectionsMax,
      set: { min: 1, max: 1_000_000, assign: (server, count) => server.limitConnections(count) }
    }
  ],
  ['maxmemory', maxmemory],
  ['maxmemory-clients', clientMemory],
  ['maxmemory-policy', maxmemoryPolicy],
  ['maxmemory-samples', fixed(5)],
  ['notify-keyspace-events', keyspaceEvents],
  ['port', { get: ({ port }) => port }],
  ['proto-max-bulk-len', bulkLimit],
  ['replicaof', leaderAddress],
  ['sanitize-dump-payload', fixed('yes')],
  ['save', fixed('')],
  ['script-timeout', scriptTime('timeoutMs')],
  ...threshold('set-max-intset-entries', 'setEntries'),
  ['set-max-listpack-entries', tuning('setEntries', 0)],
  ['set-max-listpack-value', tuning('setValueBytes', 0)],
  ['slaveof', leaderAddress],
  [
    'slowlog-log-slower-than',
    {
      get: ({ slowLog }) => slowLog.thresholdMicros,
      set: {
        min: -1,
        max: countMax,
        assign: ({ slowLog }, micros) => {
          slowLog.thresholdMicros = micros
        }
      }
    }
  ],
  [
    'slowlog-max-len',
    {
      get: ({ slowLog }) => slowLog.lengthMax,
      set: {
        min: 0,
        max: 10_000,
        assign: ({ slowLog }, length) => {
          slowLog.lengthMax = length
        }
      }
    }
  ],
  [
    'tcp-keepalive',
    {
      get: ({ limits }) => limits.keepAliveSeconds,
      set: {
        min: 0,
        max: countMax,
        assign: ({ limits }, seconds) => {
          limits.keepAliveSeconds = seconds
        }
      }
    }
  ],
  [
    'timeout',
    {
      get: ({ limits }) => Math.ceil(limits.idleMs / 1_000),
      set: {
        min: 0,
        max: countMax,
        assign: ({ limits }, seconds) => {
          limits.idleMs = seconds * 1_000
        }
      }
    }
  ],
  [
    'tracking-table-max-keys',
    {
      get: ({ trackingTable }) => trackingTable.keysMax,
      set: {
        min: 0,
        max: Number.MAX_SAFE_INTEGER,
        assign: ({ trackingTable }, count) => {
          trackingTable.keysMax = count
        }
      }
    }
  ],
  ['unixsocket', { get: ({ socket }) => socket?.path ?? '' }],
  ['unixsocketperm', { get: ({ socket }) => (socket?.mode ?? 0).toString(8) }],
  ...threshold('stream-node-max-entries', 'streamNodeEntries'),
  ...threshold('zset-max-listpack-entries', 'sortedSetEntries'),
  ...threshold('zset-max-listpack-value', 'sortedSetValueBytes')
])

const forAdmins = { flags: ['admin', 'dangerous'], group: 'server' } as const

const get: Command = {
  ...forAdmins,
  name: 'CONFIG GET',
  arity: -3,
  usage: '<pattern> [<pattern> ...]',
  summary: 'The parameters whose names are like a pattern.',
  serve: ({ server }, patterns) => withPauses(matchingParameters(server, patterns))
}

function* matchingParameters(server: ServerView, patterns: readonly Buffer[]): Pausing<Reply> {
  const unmatched = new Map([...parameters.keys()].map((name) => [name, Buffer.from(name)]))
  yield* eachArgument(patterns, (pattern) => {
    const glob = globOf(Buffer.from(pattern.toString('latin1').toLowerCase(), 'latin1'))
    for (const [name, bytes] of unmatched) if (glob.matches(bytes)) unmatched.delete(name)
    return unmatched.size > 0
  })
  const names = [...parameters].filter(([name]) => !unmatched.has(name))
  return {
    kind: 'map',
    pairs: names.map(([name, parameter]) => [textValue(name), textValue(String(parameter.get(server)))])
  }
}

const failed = (name: string, why: string): Reply =>
  errorReply(`CONFIG SET failed (possibly related to argument '${name}') - ${why}`)

const set: Command = {
  ...forAdmins,
  name: 'CONFIG SET',
  arity: -4,
  // Future parameters may have secret values, so the arguments are never logged.
  flags: [...forAdmins.flags, 'secret'],
  usage: '<parameter> <value> [<parameter> <value> ...]',
  summary: 'Sets parameters until the server stops: all of them or none.',
  serve: ({ server }, args) => {
    const changes = changesOf(args, server)
    if ('kind' in changes) return changes
    for (const change of changes) change(server)
    return ok
  }
}

type Change = (server: ServerView) => void

function changesOf(args: Arguments, server: ServerView): readonly Change[] | Reply {
  if (args.length % 2 !== 0) return errorReply("wrong number of arguments for 'config|set' command")
  const changes = new Map<string, Change | string>()
  for (let i = 0; i < args.length; i += 2) {
    const spelt = argument(args, i).toString('latin1', 0, 128)
    const name = spelt.toLowerCase()
    const parameter = parameters.get(name)
    if (parameter === undefined) {
      return errorReply(`Unknown option or number of arguments for CONFIG SET - '${spelt}'${equivalentText(name)}`)
    }
    if (changes.has(name)) return failed(name, 'duplicate parameter')
    changes.set(name, changeOf(name, parameter, argument(args, i + 1), server))
  }
  for (const [name, change] of changes) if (typeof change === 'string') return failed(name, change)
  return [...changes.values()] as Change[]
}

/** Redis cannot change these either, so the reply is the same as there. */
const immutableInRedis = ['cluster-enabled', 'daemonize', 'databases', 'unixsocket', 'unixsocketperm']

function equivalentText(name: string): string {
  const advice = redisParameters.get(name)?.advice
  return advice === undefined || immutableInRedis.includes(name) ? '' : `. ${advice}`
}

/** Returns the reason if the value is refused. Tools set `save ""` and the like, so a fixed value may be repeated. */
function changeOf(
  name: string,
  { get: read, set: setting }: Parameter,
  bytes: Buffer,
  view: ServerView
): Change | string {
  if (setting === undefined)
    return bytes.equals(Buffer.from(String(read(view))))
      ? () => {}
      : `can't set immutable config${equivalentText(name)}`
  if (typeof setting === 'function') return setting(bytes.toString('latin1'), view)
  const number = wholeNumberOf(bytes)
  if (number === undefined) return "argument couldn't be parsed into an integer"
  if (number < setting.min || number > setting.max)
    return `argument must be between ${setting.min} and ${setting.max} inclusive`
  return (server) => setting.assign(server, Number(number))
}

const resetstat: Command = {
  ...forAdmins,
  name: 'CONFIG RESETSTAT',
  arity: 2,
  summary: 'Resets the statistics.',
  serve: ({ server }) => {
    server.statistics.reset()
    return ok
  }
}

export const config = container({ name: 'CONFIG', group: 'server', summary: 'Parameters of the server.' }, [
  get,
  set,
  resetstat,
  refusedCommand('CONFIG REWRITE', 2)
])
