// A queue, a leaderboard and hashes behind the same functions: as the collections of varve, and as tables of SQLite.
// Each call is atomic.

import { openSqlite } from '../../figures/everyday/stores.mjs'

async function varve(path) {
  const { open } = await import('../../../dist/lib/index.js')
  const db = await open(path)
  const [queue, board] = [db.list('queue'), db.sortedSet('board')]
  return {
    push: (job) => queue.push(job),
    shift: () => queue.shift(),
    addPoints: (player, points) => board.increment(player, points),
    rank: (player) => board.rank(player, { reverse: true }),
    top: (limit) => board.range({ reverse: true, limit }),
    setField: (key, field, value) => db.hash(key).set(field, value),
    getField: (key, field) => db.hash(key).get(field),
    fields: (key) => db.hash(key).toArray(),
    close: () => db.close()
  }
}

async function sqlite(path) {
  const db = openSqlite(path)
  db.exec(`
    CREATE TABLE queue (id INTEGER PRIMARY KEY, job TEXT);
    CREATE TABLE board (player TEXT PRIMARY KEY, score REAL) WITHOUT ROWID;
    CREATE INDEX scores ON board (score, player);
    CREATE TABLE hashes (key TEXT, field TEXT, value TEXT, PRIMARY KEY (key, field)) WITHOUT ROWID`)
  const push = db.prepare('INSERT INTO queue (job) VALUES (?)')
  const shift = db.prepare('DELETE FROM queue WHERE id = (SELECT min(id) FROM queue) RETURNING job').pluck()
  const add = db.prepare('INSERT INTO board VALUES (?, ?) ON CONFLICT DO UPDATE SET score = score + excluded.score')
  const score = db.prepare('SELECT score FROM board WHERE player = ?').pluck()
  // An index of SQLite has no counts, so a rank scans the entries before it.
  const before = db.prepare('SELECT count(*) FROM board WHERE (score, player) > (?, ?)').pluck()
  const top = db.prepare('SELECT player, score FROM board ORDER BY score DESC, player DESC LIMIT ?').raw()
  const set = db.prepare('REPLACE INTO hashes VALUES (?, ?, ?)')
  const get = db.prepare('SELECT value FROM hashes WHERE key = ? AND field = ?').pluck()
  const fields = db.prepare('SELECT field, value FROM hashes WHERE key = ?').raw()
  return {
    push: async (job) => push.run(job),
    // With `get`, the statement would not run to its end, where SQLite checkpoints its log.
    shift: async () => shift.all()[0],
    addPoints: async (player, points) => add.run(player, points),
    rank: async (player) => before.get(score.get(player), player),
    top: async (limit) => top.all(limit),
    setField: async (key, field, value) => set.run(key, field, value),
    getField: async (key, field) => get.get(key, field),
    fields: async (key) => fields.all(key),
    close: async () => db.close()
  }
}

export const engines = { varve, 'better-sqlite3': sqlite }
