// The shell of the console: the navigation, the login, and the state, for which it asks once a second while the page
// is visible. A view is a module for the element #view-<name>. It may export these functions:
//
//   update(state)        for each new state, also while another view is shown
//   fail(error)          when the server gave no state
//   show(route, state)   when the view becomes visible, and when its route or the visitor changes
import * as command from './command.js'
import * as indexes from './indexes.js'
import * as keys from './keys.js'
import * as overview from './overview.js'
import * as queries from './queries.js'
import { currentRoute, linkTo } from './route.js'
import * as shards from './shards.js'
import { byId, call, fieldsOf, handler, period, setText } from './shared.js'

const views = { overview, shards, keys, indexes, queries, command }
const pollMs = 1_000
/** After this time the page says that the server does not answer, but it still waits. */
const lateMs = 2_000
const answerMs = 10_000
let timer
let refreshes = 0
let state

function navigate() {
  if (state === undefined) return
  const route = currentRoute()
  const { hasCommandLine: command = false, hasIndexes: indexes = false, hasQueries: queries = false } = state.visitor
  const names = Object.keys(views).filter(
    (name) => ({ command, indexes, queries, shards: state.shard !== undefined })[name] ?? true
  )
  const shown = names.includes(route.view) ? route.view : 'overview'
  for (const name of Object.keys(views)) {
    byId(`view-${name}`).hidden = name !== shown
    Object.assign(byId(`to-${name}`), {
      hidden: !names.includes(name),
      href: linkTo({ view: name }),
      ariaCurrent: name === shown ? 'page' : null
    })
  }
  views[shown].show?.(route, state)
}

function update(next) {
  const isNewVisitor = JSON.stringify(state?.visitor) !== JSON.stringify(next.visitor)
  const isNewShard = state?.shard?.name !== next.shard?.name
  state = next
  const { title, nodeId, version, nowMs, startedMs, visitor } = state
  const { user, hasUsers, obstacle } = visitor
  const node = state.shard === undefined ? nodeId : `${nodeId} of ${state.shard.name}`
  document.title = `varve · ${title ?? `node ${node}`}`
  setText('node', title ?? `Node ${node} · version ${version} · up ${period(nowMs - startedMs)}`)
  setText('ended', visitor.ended ?? '')
  setText('logout', `Log out ${user ?? ''}`)
  byId('login').hidden = !hasUsers || user !== undefined || obstacle !== undefined
  byId('logout').hidden = user === undefined
  byId('main').hidden = false
  for (const view of Object.values(views)) view.update?.(state)
  if (isNewVisitor || isNewShard) navigate()
}

function showProblem(error) {
  // The result of an earlier action would pass for the present state.
  if (error !== undefined && byId('problem').textContent === '' && !byId('message').classList.contains('bad'))
    setText('message', '')
  setText('problem', error?.message ?? '')
  byId('main').classList.toggle('stale', error !== undefined)
}

function fail(error) {
  showProblem(error)
  for (const view of Object.values(views)) view.fail?.(error)
}

async function refresh() {
  clearTimeout(timer)
  const own = ++refreshes
  const late = setTimeout(() => own === refreshes && fail(new Error('The server does not answer.')), lateMs)
  const answer = await call('state', {}, answerMs).catch((error) => error)
  clearTimeout(late)
  if (own !== refreshes) return
  if (!document.hidden) timer = setTimeout(refresh, pollMs)
  if (answer instanceof Error) return fail(answer)
  showProblem(answer.problem === undefined ? undefined : new Error(answer.problem))
  setText('open-import', answer.openImport ?? '')
  update(answer)
}

byId('login').onsubmit = handler(async () => {
  const { token } = await call('login', fieldsOf('login'))
  sessionStorage.setItem('token', token)
  byId('login').reset()
})

byId('logout').onclick = handler(async () => {
  await call('logout').finally(() => sessionStorage.removeItem('token'))
})

for (const event of ['changed', 'visibilitychange']) document.addEventListener(event, refresh)
addEventListener('hashchange', navigate)
refresh()
