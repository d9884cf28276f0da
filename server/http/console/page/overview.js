// The overview: the figures of the server or the directory, and the actions of administrators.
import { showArchive } from './archive.js'
import { showCharts } from './charts.js'
import { showMembers } from './members.js'
import { showRequests, showSlowRequests } from './requests.js'
import { byId, setText } from './shared.js'
import { showSpaces } from './spaces.js'
import { showBackups, showTree } from './storage.js'
import { showSilence, showTiles } from './tiles.js'

let answeredMs

function hintOf({ directory, visitor: { hasUsers, obstacle, role, writeObstacle, ended, user, mayAct } }) {
  if (directory?.isMember)
    return 'This is the directory of a cluster member. Its latest writes may be ones that the cluster has not committed.'
  if (directory !== undefined) return ''
  if (hasUsers) return obstacle ?? (user !== undefined && role === 'admin' && !mayAct ? writeObstacle : '')
  if (role === 'none') return ended === undefined ? writeObstacle : ''
  return 'This server has no users. Actions need an administrator: set auth.password.'
}

export function update(state) {
  const { directory, visitor } = state
  const { mayAct = false } = visitor
  answeredMs = Date.now()
  byId('view-overview').className = directory === undefined ? 'server' : 'directory'
  byId('view-overview').classList.toggle('old', directory?.fault !== undefined)
  setText('hint', hintOf(state))
  showTiles(state, directory === undefined ? showRequests(state) : undefined)
  const parts = directory === undefined ? [showMembers, showSlowRequests, showBackups, showArchive] : [showSpaces]
  for (const part of [...parts, showTree]) part(state, mayAct)
  if (!byId('view-overview').hidden) showCharts(state)
}

export const show = (_route, state) => showCharts(state)

export function fail() {
  if (answeredMs === undefined) return
  byId('view-overview').classList.add('old')
  showSilence(answeredMs)
}
