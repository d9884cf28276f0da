// The overview: the figures of the server, and the actions of administrators.
import { showMembers } from './members.js'
import { showRequests, showSlowRequests } from './requests.js'
import { count, setText } from './shared.js'
import { showBackups, showTree } from './storage.js'

export function update(state) {
  const { user, role, hasUsers, obstacle } = state.visitor
  setText('connections', count(state.connections))
  setText(
    'hint',
    hasUsers ? (obstacle ?? '') : 'This server has no users. Actions need an administrator: set auth.password.'
  )
  const mayAct = user !== undefined && role === 'admin'
  for (const part of [showMembers, showRequests, showSlowRequests, showTree, showBackups]) part(state, mayAct)
}
