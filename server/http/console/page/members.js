// The members of the cluster, and the actions that change them.
import { byId, call, count, element, fieldsOf, handler, optionalCell, row, setChildren, setText } from './shared.js'

export function showMembers({ cluster }, mayAct) {
  const leader = cluster?.members.find(({ role }) => role === 'leader')
  byId('cluster').hidden = cluster === undefined
  if (cluster === undefined) return
  const mayChange = mayAct && leader?.isOwn === true
  setChildren(
    byId('members'),
    cluster.members.map((member) => memberRow(member, mayChange))
  )
  const elsewhere = leader?.isOwn ? '' : ' The console of the leader shows the lag and changes members.'
  setText('cluster-note', `The term is ${cluster.term}.${elsewhere}`)
  byId('add').hidden = !mayChange
  if (!mayAct) setText('join', '')
}

function memberRow({ name, role, isOwn, isOnline, isDrained, lag, address }, mayChange) {
  const button = (text, work) =>
    element(
      'button',
      { type: 'button', ariaLabel: `${text}: member ${name}`, onclick: handler(() => work(name)) },
      text
    )
  const actions = element('td', {})
  if (mayChange && role === 'follower' && isOnline && !isDrained) actions.append(button('Make leader', transfer))
  if (mayChange && !isOwn) actions.append(button('Remove', remove))
  const standing = isDrained ? `${role}, drained` : role
  const state = isOnline ? standing : element('span', { className: 'bad' }, `${standing}, offline`)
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
  return `Member ${result} is the leader.`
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
