// Runs the named shapes of the library, each in a new database below a directory, and prints their outcomes.
import { join } from 'node:path'
import { destroy, open } from '../../../../dist/lib/index.js'
import { libraryShapes, outcomeOf } from '../../../../scripts/support/shapes/library.mjs'

const [directory, ...names] = process.argv.slice(2)
const path = join(directory, 'db')
for (const name of names) {
  const [prepare, call] = libraryShapes[name]
  const db = await open(path)
  const prepared = await prepare(db)
  const outcome = await outcomeOf(() => call(db, prepared))
  await db.has('k0')
  await db.close()
  await destroy(path)
  console.log(outcome)
}
