// The groups of `turns` that run the shapes of the test of large requests. VARVE_SHAPES chooses some by their names.

import { libraryShapes } from '../../../scripts/support/shapes/library.mjs'
import { ShapeClient, serverShapes } from '../../../scripts/support/shapes/server.mjs'
import { limits } from '../../../scripts/support/shapes/shape.mjs'
import { sized } from '../../support/trial.mjs'
import { withWatched } from '../../support/watched.mjs'
import { withServer } from '../../support/watched-server.mjs'

const chosen = new RegExp(process.env.VARVE_SHAPES ?? sized('', '^(GET|put): too long a key'))

export const requests = (path, measure) =>
  withServer(
    path,
    async (server) => {
      const client = new ShapeClient(server.port)
      for (const shape of serverShapes().filter(({ name }) => chosen.test(name)))
        await measure({ [shape.name]: server }, await client.prepare(shape))
    },
    { limits }
  )

export async function calls(path, measure) {
  for (const [i, name] of Object.keys(libraryShapes).entries()) {
    if (!chosen.test(name)) continue
    const options = { path: `${path}-${i}`, valueEncoding: 'utf8' }
    await withWatched(new URL('./process.mjs', import.meta.url), options, async (program) => {
      await program.ask('prepareShape', name)
      await measure({ [name]: program }, () => program.ask('shape', name))
    })
  }
}
