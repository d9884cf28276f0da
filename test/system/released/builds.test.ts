// The table of the releases, and the script that builds them.
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { buildableOf, lastRelease, releases } from '../../../scripts/support/releases.mjs'
import { scratch } from '../../support/directory.ts'
import { root, runNode } from '../../support/varve.ts'

test('the manual lists the same releases', () => {
  const page = readFileSync(join(root, 'docs', 'start', 'versions.md'), 'utf8')
  const rows = [...page.matchAll(/^\| ([\d.]+) \| ([0-9a-f]{7,}) \| (\d+) \| (\d+) \|$/gm)].reverse()
  expect(releases).toMatchObject(
    rows.map(([, version, commit, format, clusterVersion]) => ({
      version,
      commit: expect.stringMatching(`^${commit}`),
      format: Number(format),
      clusterVersion: Number(clusterVersion)
    }))
  )
})

test('each released format has a fixture', () => {
  const archives = releases.map(({ format }) => `format-${format}.tar.gz`)
  expect(readdirSync(join(root, 'test', 'fixtures'))).toEqual(expect.arrayContaining(archives))
})

test('the version and the commit of a release name one build', () => {
  expect([lastRelease.version, lastRelease.commit.slice(0, 8)].map(buildableOf)).toEqual([lastRelease, lastRelease])
  expect(buildableOf(`${lastRelease.commit}~1`)?.version).toMatch(/^[0-9a-f]{8}$/)
  expect(buildableOf('0.0')).toBeUndefined()
})

test('a build says what to do without the commit, and leaves nothing in the cache', async () => {
  const [whole, shallow, cache] = [scratch(), scratch(), scratch()]
  const git = (...args: string[]) =>
    execFileSync('git', ['-c', 'user.name=a', '-c', 'user.email=a@example.com', ...args], { cwd: whole, stdio: 'pipe' })
  git('init')
  for (const message of ['a', 'b']) git('commit', '--allow-empty', '--no-gpg-sign', '-m', message)
  git('clone', '--depth=1', pathToFileURL(whole).href, shallow)
  const buildIn = (clone: string, ...words: string[]) =>
    runNode(['scripts/releases.mjs', ...words], { env: { GIT_DIR: join(clone, '.git'), VARVE_CHECK_CACHE: cache } })
  const failure = (pattern: string) => ({ code: 1, stderr: expect.stringMatching(pattern) })
  expect(await buildIn(shallow)).toMatchObject(failure(`^varve ${lastRelease.version} .*git fetch --unshallow.*\n$`))
  expect(await buildIn(whole, '0.1.0')).toMatchObject(failure('^varve 0.1.0 .*the whole history.\n$'))
  const withoutGit = { env: { PATH: scratch(), VARVE_CHECK_CACHE: cache } }
  expect(await runNode(['scripts/releases.mjs'], withoutGit)).toMatchObject(failure('^varve .* Install git, .*\n$'))
  expect(await buildIn(whole, '0.1')).toMatchObject(failure('^There is no release 0.1. The releases are 0.1.0, '))
  expect(readdirSync(join(cache, 'releases'))).toEqual([])
})
