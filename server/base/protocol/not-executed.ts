// The error replies which say that a command was not executed, so that it may be sent again. varve/client, the command
// line and the REST API decide with these functions.
//
// The code of a reply decides wherever it suffices. Where it does not, the text is in this file. Released servers send
// these texts and released clients compare them, so they must not change.

/** The codes of the replies that refuse a command because of its slot or the leader. The line protocol has the last two. */
const refusalCodes: ReadonlySet<string> = new Set([
  'MOVED',
  'REDIRECT',
  'READONLY',
  'TRYAGAIN',
  'CLUSTERDOWN',
  'NOT_LEADER',
  'NO_LEADER'
])

/**
 * Whether the server has refused the command without an effect. This does not hold for the error of a script, or for
 * TRYAGAIN after a request to change the shards, which the controller may have recorded.
 */
export const wasNotExecuted = (code: string): boolean => refusalCodes.has(code)

/** Whether a shard refuses all slots until an operator acts, because it is suspended or cannot read its record. */
export const isLastingRefusal = (code: string, message: string): boolean =>
  code === 'CLUSTERDOWN' && /serves no slots\.|^This member cannot read the record/.test(message)

/** The text of TRYAGAIN while a slot changes its owner. */
export const handoverText = 'Slots are being handed over to another shard. Send the request again.'

/** The text of CLUSTERDOWN for a slot without an owner, as in Redis. */
export const unownedSlotText = 'Hash slot not served'

/** The texts of CLUSTERDOWN with which a member refuses a script for want of a leader. */
export const noLeaderTexts = {
  unknownAddress: 'the leader is not known',
  notForwarded: 'no leader has taken the write; try again',
  noneKnown: 'no leader is known',
  none: 'The cluster has no leader at the moment. Try again.',
  noneInTime: 'There has been no leader for 2 s. Try again.',
  silent: 'The leader has not answered for 2 s.',
  changed: 'The leader has changed. Try again.',
  changedMeanwhile: 'The leader changed while the request ran. Send it again.',
  unrepaired: 'A table of this member is damaged, and the leader has not replaced it within 10 s. Ask another member.'
} as const

/**
 * `wasNotExecuted` for a script on a shard. A script can write and then return an error with any code, so only the
 * exact replies of a server count. A refusal that is missing here is passed on to the client, which is safe.
 */
export function wasScriptNotExecuted(code: string, message: string): boolean {
  if (code === 'MOVED') return /^\d+ \S+:\d+$/.test(message)
  if (code === 'TRYAGAIN') return message === handoverText
  return code === 'CLUSTERDOWN' && [unownedSlotText, ...Object.values(noLeaderTexts)].includes(message)
}

/** Whether the refusal concerns the slot, so that another member of the same shard would not accept the command either. */
export const isSlotRefusal = (code: string | undefined, message: string): boolean =>
  code === 'MOVED' || code === 'TRYAGAIN' || (code === 'CLUSTERDOWN' && message === unownedSlotText)

/** Parses `MOVED slot host:port` and `REDIRECT host:port`. Returns undefined for other replies. */
export function redirectIn(
  code: string | undefined,
  message: string
): { readonly slot: number | undefined; readonly address: string } | undefined {
  if (code !== 'MOVED' && code !== 'REDIRECT') return undefined
  const slot = code === 'MOVED' ? Number.parseInt(message, 10) : Number.NaN
  return { slot: slot >= 0 ? slot : undefined, address: message.slice(message.lastIndexOf(' ') + 1) }
}

/** The reply of a follower to a client that follows no redirects. */
export const readOnlyText = (leader: string): string =>
  `READONLY You can't write against a read only replica. The leader is ${leader}.`

// After the following replies, a client sends the request in a form that the server accepts.

/** Whether the server lacks the command, as Redis lacks those of varve. */
export const lacksCommand = (code: string | undefined, message: string): boolean =>
  code === 'ERR' && /^unknown command/i.test(message)

/** Whether the user may not run the command, as opposed to one of its keys. */
export const deniesCommand = (code: string | undefined, message: string): boolean =>
  code === 'NOPERM' && message.includes('command')

/** Stands between the leader's name and its address when a follower refuses a subcommand of VARVE.CLUSTER, with the code ERR. */
export const sendToLeaderText = 'is the leader; send the command to'
