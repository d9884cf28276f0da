import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../../support/directory.ts'
import { runNode } from '../../support/varve.ts'

test('a temporary directory is removed although a file is added after it was listed', async () => {
  using parent = temporaryDirectory()
  const program = `const fs = require('node:fs')
    const { unlinkSync } = fs
    fs.unlinkSync = (path) => {
      if (String(path).endsWith('first')) fs.writeFileSync(path + '-late', '')
      unlinkSync(path)
    }
    import('./dist/server/tooling/local/temporary-directory.js').then(async ({ commandDirectory }) => {
      fs.writeFileSync((await commandDirectory(process.argv[1])).path + '/first', '')
    })`
  expect(await runNode(['-e', program, parent.path])).toMatchObject({ code: 0, stderr: '' })
  expect(readdirSync(parent.path)).toEqual([])
})
