// The members of the cluster, and the actions that change them.
import { byId, call, count, element, fieldsOf, handler, optionalCell, row, setChildren, setText } from './shared.js'

/** A problem that a member overcomes by itself. */
const isTransient = ({ kind }) => kind === 'snapshot' || kind === 'unchecked'

const verdicts = {
  unavailable: { text: 'No majority', line: 'Writes may wait or fail', tone: 'bad' },
  'at-risk': { text: 'At risk', line: 'One more failure would stop the cluster', tone: 'bad' },
  degraded: { text: 'Degraded', tone: 'warning' },
  unchecked: { text: 'Not checked', tone: 'warning' }
}

const stateTexts = {
  offline: 'offline',
  'no-space': 'lacks disk space',
  damaged: 'damaged table',
  stopped: 'stores no writes',
  stalled: 'disk hangs',
  'falling-behind': 'cannot catch up',
  snapshot: 'receives a snapshot',
  behind: 'behind',
  silent: 'does not report',
  'slow-disk': 'slow disk',
  'slow-lookup': 'slow name lookup',
  'failed-lookup': 'name lookup fails',
  cut: 'lacks a connection',
  certificate: 'certificate problem',
  drained: 'drained',
  unchecked: 'not checked'
}

const leaderText = (name) => `Member ${name} is the leader.`
/** The member that the last transfer has made the leader. */
let chosen

/** The text, line and tone of the tile for the health; undefined if the cluster is healthy. */
export function clusterFault({ verdict, findings }) {
  if (verdict === 'healthy') return undefined
  const first = findings.find(({ kind }) => kind !== 'unchecked') ?? findings[0]
  return { line: first && `Member ${first.member}: ${stateTexts[first.kind]}`, ...verdicts[verdict] }
}

export const verdictText = (verdict) => verdicts[verdict]?.text

function findingItem(finding, members) {
  const { kind, member, text } = finding
  const item = element('li', { className: isTransient(finding) ? '' : 'bad' }, text)
  const snapshot = kind === 'snapshot' && members.find(({ name }) => name === member)?.snapshot
  if (snapshot) {
    const value = snapshot.receivedBytes / Math.max(1, snapshot.bytes)
    item.append(element('progress', { value, ariaLabel: `Snapshot for member ${member}` }))
  }
  return item
}

export function showMembers({ cluster }, mayAct) {
  const leader = cluster?.members.find(({ role }) => role === 'leader')
  byId('cluster').hidden = cluster === undefined
  if (cluster === undefined) return
  if ((leader?.name !== chosen || !leader?.isOnline) && byId('message').textContent === leaderText(chosen))
    setText('message', '')
  const { verdict, summary, findings } = cluster.health
  setText('cluster-health', summary)
  byId('cluster-health').className = verdicts[verdict]?.tone ?? 'note'
  setChildren(
    byId('findings'),
    findings.map((finding) => findingItem(finding, cluster.members))
  )
  const mayChange = mayAct && leader?.isOwn === true
  setChildren(
    byId('members'),
    cluster.members.map((member) => memberRow(member, findings, mayChange))
  )
  const elsewhere = leader?.isOwn ? '' : ' The console of the leader shows the lag and changes members.'
  setText('cluster-note', `The term is ${cluster.term}.${elsewhere}`)
  byId('add').hidden = !mayChange
  if (!mayAct) setText('join', '')
}

function memberRow({ name, role, isOwn, isOnline, isDrained, lag, address }, findings, mayChange) {
  const button = (text, work) =>
    element(
      'button',
      { type: 'button', ariaLabel: `${text}: member ${name}`, onclick: handler(() => work(name)) },
      text
    )
  const actions = element('td', {})
  if (mayChange && role === 'follower' && isOnline && !isDrained) actions.append(button('Make leader', transfer))
  if (mayChange && !isOwn) actions.append(button('Remove', remove))
  const own = findings.filter(({ member }) => member === name)
  const text = [role, ...own.map(({ kind }) => stateTexts[kind])].join(', ')
  const state = own.every(isTransient) ? text : element('span', { className: 'bad' }, text)
  return row(
    isOwn ? `${name} (this node)` : name,
    state,
    optionalCell(address ?? '–'),
    lag === undefined ? '–' : count(lag),
    actions
  )
}

async function transfer(member) {
  const { result } = await call('action', { action: 'transfer', member })
  chosen = result
  return leaderText(chosen)
}

async function remove(member) {
  if (!confirm(`Remove member ${member} from the cluster? It can only come back as a new member.`)) return
  await call('action', { action: 'remove', member })
  return `Member ${member} was removed.`
}

byId('add').onsubmit = handler(async () => {
  const { member } = fieldsOf('add')
  const { result } = await call('action', { action: 'add', member })
  setText(
    'join',
    `Start the new node with an empty data directory, a member in its peers, and these variables:\nVARVE_NODE_ID=${member}\nVARVE_CLUSTER_JOIN_TOKEN=${result}`
  )
})
