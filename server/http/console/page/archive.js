// The state of the continuous backup.
import { byId, count, period, setText, size } from './shared.js'

/** The limit of the alert VarveArchiveBehind. */
const lagMsMax = 60_000

const stateTexts = {
  starting: 'The archive has not answered yet, or waits for a base backup.',
  ok: 'The archive is in use.',
  failing: 'Uploads to the archive fail.',
  conflict: 'The archive has another writer, so this node refuses writes.',
  standby: 'The leader uploads to the archive.'
}

const lacksKeyText = 'The archive is encrypted and this node has no key, so it cannot upload.'

/** A few words for the tile of the health; undefined if nothing is wrong. */
export function archiveFault({ state, lagMs, lacksKey } = {}) {
  if (lacksKey) return 'This node lacks the key for its archive'
  if (state === 'conflict') return 'The archive has another writer'
  if (lagMs > lagMsMax) return `The archive is ${period(lagMs)} behind`
  return state === 'failing' ? 'Uploads to the archive fail' : undefined
}

function stateOf({ state, lagMs, lacksKey, error = '' }) {
  if (state === 'ok' && lagMs === 0) return 'The archive has all writes.'
  const lag = lagMs > 0 ? `The oldest write that is not uploaded is ${period(lagMs)} old.` : ''
  return [lacksKey ? lacksKeyText : stateTexts[state], lag, error].filter(Boolean).join(' ')
}

function noteOf({ url, lastBaseMs, bytes, failures, gaps }, nowMs) {
  const base = lastBaseMs && `Base backup: ${period(nowMs - lastBaseMs)} old`
  const counts = [`Uploaded: ${size(bytes)}`, `Failures: ${count(failures)}`, `Gaps: ${count(gaps)}`]
  return [url, base, ...counts].filter(Boolean).join(' · ')
}

export function showArchive({ nowMs, archive }) {
  byId('archive-state').hidden = archive === undefined
  byId('archive-state').classList.toggle('bad', archiveFault(archive) !== undefined)
  setText('archive-state', archive === undefined ? '' : stateOf(archive))
  setText('archive-note', archive === undefined ? 'Set archive.url for a continuous backup.' : noteOf(archive, nowMs))
}
