// CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO: the support for client-side caches, as in Redis.

import { type Arguments, argument, wordOf } from '../../../base/protocol/description.ts'
import {
  arrayReply,
  errorReply,
  integerReply,
  ok,
  type Reply,
  textValue,
  valueReply
} from '../../../base/protocol/reply.ts'
import { requestSetting } from '../../../base/protocol/request.ts'
import { hasRole } from '../../auth/command-rules.ts'
import { firstOverlapping, prefixesPerSlice, withPrefixes } from '../../services/tracking/prefixes.ts'
import { Tracker, type TrackingOptions } from '../../services/tracking/tracker.ts'
import { keyBytesMax } from '../../store/store.ts'
import { notANumber, syntaxError } from '../base/arguments.ts'
import type { Caller } from '../base/caller.ts'
import { type Command, outsideTransactions } from '../base/command.ts'
import type { Steps } from '../base/keyspace.ts'
import { withPauses } from '../base/many-arguments.ts'
import { wholeNumberOf } from '../base/number.ts'

const tooManyPrefixes = 'the connection tracks too many prefixes; raise limits.tracking_prefixes'
/** Up to this number, all pairs are compared, so that an error names the same overlap as in Redis. */
const pairedMax = 100
const optionsPerSlice = 500
const overheadBytes = 64
/** A connection may have this much in prefixes, whatever memory the others use. */
const prefixBytesMin = 100 * (1_024 + overheadBytes)
const prefixesMaxOf = ({ server }: Caller): number => server.limits.prefixesMax || Number.POSITIVE_INFINITY
const switchesMode = (modes: string): string =>
  `You can't switch ${modes} before disabling tracking for this client, and then re-enabling it with a different mode.`

interface Parsed {
  readonly words: Set<string>
  readonly prefixes: string[]
  redirect: number
}

function* parse(args: Arguments, caller: Caller): Steps<Parsed | Reply> {
  const parsed: Parsed = { words: new Set(), prefixes: [], redirect: 0 }
  for (let at = 1, options = 1; at < args.length; at++, options++) {
    if (options % optionsPerSlice === 0) yield
    const word = wordOf(argument(args, at))
    if (['BCAST', 'OPTIN', 'OPTOUT', 'NOLOOP'].includes(word)) parsed.words.add(word)
    else {
      const fault = parseValue(parsed, word, args[++at], caller)
      if (fault !== undefined) return fault
    }
  }
  return parsed
}

function parseValue(parsed: Parsed, word: string, value: Buffer | undefined, caller: Caller): Reply | undefined {
  if (value === undefined || (word !== 'PREFIX' && word !== 'REDIRECT')) return syntaxError
  if (word === 'PREFIX') {
    const fits = value.length <= keyBytesMax && parsed.prefixes.push(value.toString('latin1')) <= prefixesMaxOf(caller)
    return fits
      ? undefined
      : errorReply(value.length > keyBytesMax ? 'the prefix is longer than any key' : tooManyPrefixes)
  }
  if (parsed.redirect !== 0) return errorReply('A client can only redirect to a single other client')
  const id = wholeNumberOf(value)
  if (id === undefined) return notANumber
  const receiver = caller.server.clients.get(Number(id))
  // Otherwise any user could flood the connection of another until it is closed.
  if (receiver === undefined || (receiver.user !== caller.user && !hasRole(caller.access, 'admin'))) {
    return errorReply('The client ID you want redirect to does not exist')
  }
  parsed.redirect = receiver.id
  return undefined
}

function modeFault({ words, prefixes }: Parsed, before: TrackingOptions['mode'] | undefined): string | undefined {
  const isBroadcast = words.has('BCAST')
  const isOptIn = words.has('OPTIN')
  const isOptOut = words.has('OPTOUT')
  if (!isBroadcast && prefixes.length > 0) return 'PREFIX option requires BCAST mode to be enabled'
  if (before !== undefined && isBroadcast !== (before === 'bcast')) return switchesMode('BCAST mode on/off')
  if (isBroadcast && (isOptIn || isOptOut)) return 'OPTIN and OPTOUT are not compatible with BCAST'
  if (isOptIn && isOptOut) return "You can't specify both OPTIN mode and OPTOUT mode"
  const isSwitch = (isOptIn && before === 'optout') || (isOptOut && before === 'optin')
  return isSwitch ? switchesMode('OPTIN/OPTOUT mode') : undefined
}

interface PrefixSummary {
  /** A prefix counts once for each KiB that it begins. */
  count: number
  memoryBytes: number
  /** The first two that overlap. */
  overlap?: readonly string[]
}

/** REQUIRES: the prefixes are sorted. */
function* summaryOf(prefixes: readonly string[]): Steps<PrefixSummary> {
  const summary: PrefixSummary = { count: 0, memoryBytes: 0 }
  for (let i = 0; i < prefixes.length; i++) {
    const prefix = prefixes[i] as string
    summary.count += Math.ceil(prefix.length / 1_024)
    summary.memoryBytes += prefix.length + overheadBytes
    if (prefixes[i + 1]?.startsWith(prefix)) summary.overlap ??= prefixes.slice(i, i + 2)
    if ((i + 1) % prefixesPerSlice === 0) yield
  }
  return summary
}

function overlapFault(added: readonly string[], existing: readonly string[]): string | undefined {
  for (const [i, prefix] of added.entries()) {
    const old = firstOverlapping(existing, prefix)
    const other = old ?? added.slice(i + 1).find((each) => each.startsWith(prefix) || prefix.startsWith(each))
    if (other === undefined) continue
    const which = old === undefined ? 'another provided' : 'an existing'
    return `Prefix '${prefix}' overlaps with ${which} prefix '${other}'. Prefixes for a single client must not overlap.`
  }
  return undefined
}

/** The prefixes that the connection will have, or the text of an error. */
function* prefixesAfter(
  { words, prefixes: added }: Parsed,
  caller: Caller
): Steps<Pick<TrackingOptions, 'prefixes' | 'prefixBytes'> | string> {
  const existing = caller.tracking?.prefixes ?? []
  const addsEmpty = words.has('BCAST') && added.length === 0 && existing[0] !== ''
  const prefixes = yield* withPrefixes(existing, addsEmpty ? [''] : added)
  const { count, memoryBytes, overlap } = yield* summaryOf(prefixes)
  if (count > prefixesMaxOf(caller)) return tooManyPrefixes
  const fault = overlap && (added.length <= pairedMax ? overlapFault(added, existing) : overlapFault(overlap, []))
  return fault ?? { prefixes, prefixBytes: memoryBytes }
}

function* turnOn(parsed: Parsed, caller: Caller): Steps<Reply> {
  const { mode: before, prefixBytes: bytesBefore = 0 } = caller.tracking?.options ?? {}
  const outcome = modeFault(parsed, before) ?? (yield* prefixesAfter(parsed, caller))
  if (typeof outcome === 'string') return errorReply(outcome)
  const { prefixes, prefixBytes } = outcome
  const { words, redirect } = parsed
  // Redis accepts this and sends no invalidations, so the client's cache would become stale.
  if (caller.version === 2 && redirect === 0)
    return errorReply('CLIENT TRACKING needs RESP3 (send HELLO 3) or REDIRECT')
  const mode = (['bcast', 'optin', 'optout'] as const).find((each) => words.has(each.toUpperCase())) ?? 'default'
  if (prefixBytes > prefixBytesMin && !caller.hasRoomFor(prefixBytes - bytesBefore))
    return errorReply(`too many prefixes are tracked; raise ${requestSetting}`)
  const options: TrackingOptions = { mode, redirect, isNoLoop: words.has('NOLOOP'), prefixes, prefixBytes }
  if (caller.tracking !== undefined) caller.tracking.change(options)
  else if (!caller.link.isGone) caller.tracking = new Tracker(caller, options)
  return ok
}

function* setTracking(caller: Caller, args: Arguments): Steps<Reply> {
  const parsed = yield* parse(args, caller)
  if ('kind' in parsed) return parsed
  const word = wordOf(argument(args, 0))
  if (word !== 'OFF') return word === 'ON' ? yield* turnOn(parsed, caller) : syntaxError
  caller.tracking?.stop()
  return ok
}

function cachingReply({ tracking }: Caller, args: Arguments): Reply {
  if (tracking === undefined) {
    return errorReply(
      'CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled'
    )
  }
  const word = wordOf(argument(args, 0))
  if (word !== 'YES' && word !== 'NO') return syntaxError
  const mode = word === 'YES' ? 'optin' : 'optout'
  if (tracking.options.mode === mode) return ok
  return errorReply(`CLIENT CACHING ${word} is only valid when tracking is enabled in ${mode.toUpperCase()} mode.`)
}

export const redirectOf = ({ tracking }: Caller): number => tracking?.options.redirect ?? -1

function flagsOf({ tracking, server }: Caller): string[] {
  if (tracking === undefined) return ['off']
  const { mode, isNoLoop, redirect } = tracking.options
  const flags = mode === 'default' ? ['on'] : ['on', mode]
  if (tracking.isCachingSet) flags.push(mode === 'optin' ? 'caching-yes' : 'caching-no')
  if (isNoLoop) flags.push('noloop')
  if (redirect !== 0 && server.clients.get(redirect)?.link.hasEnded !== false) flags.push('broken_redirect')
  return flags
}

function trackingInfo(caller: Caller): Reply {
  const prefixes = caller.tracking?.options.prefixes ?? []
  return {
    kind: 'map',
    pairs: [
      [textValue('flags'), { kind: 'set', items: flagsOf(caller).map(textValue) }],
      [textValue('redirect'), integerReply(redirectOf(caller))],
      [textValue('prefixes'), arrayReply(prefixes.map((prefix) => valueReply(Buffer.from(prefix, 'latin1'))))]
    ]
  }
}

const common = { flags: [], group: 'connection' } as const

export const trackingCommands: readonly Command[] = [
  {
    ...common,
    name: 'CLIENT TRACKING',
    arity: -3,
    // In a transaction it would take effect only after the reads that follow it.
    flags: ['no_multi'],
    usage: '(ON|OFF) [REDIRECT <id>] [BCAST] [PREFIX <prefix> ...] [OPTIN] [OPTOUT] [NOLOOP]',
    summary: 'Reports changes of the keys that this connection has read.',
    serve: (caller, args) => outsideTransactions(caller) ?? withPauses(setTracking(caller, args))
  },
  {
    ...common,
    name: 'CLIENT CACHING',
    arity: 3,
    usage: '(YES|NO)',
    summary: 'Includes the next command in tracking, or excludes it.',
    // The tracker notes the choice when the request is admitted.
    serve: cachingReply
  },
  {
    ...common,
    name: 'CLIENT TRACKINGINFO',
    arity: 2,
    summary: 'The tracking options of this connection.',
    serve: trackingInfo
  },
  {
    ...common,
    name: 'CLIENT GETREDIR',
    arity: 2,
    summary: 'The id of the connection that receives the invalidations of this one.',
    serve: (caller) => integerReply(redirectOf(caller))
  }
]
