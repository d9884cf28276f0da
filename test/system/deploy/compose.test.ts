// Tests how the files of Docker Compose get the image and the keys. scripts/check-docker.mjs runs them.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { root } from '../../support/varve.ts'

interface Service {
  readonly image?: string
  readonly build?: string
  readonly pull_policy?: string
  readonly volumes?: readonly string[]
  readonly ports?: readonly string[]
  readonly environment?: object
}

test('one service builds the image, and none asks a registry for it', () => {
  const services = ['docker-compose.yml', 'compose.shards.yml']
    .flatMap((file) => Object.values<Service>(parse(readFileSync(join(root, file), 'utf8'), { merge: true }).services))
    .filter(({ image }) => image === 'varve')
  expect(services.filter(({ build }) => build !== undefined)).toHaveLength(1)
  expect(new Set(services.map((service) => service.pull_policy))).toEqual(new Set(['never']))
})

test('each node gets the secrets only if they are set, because it refuses an empty one', () => {
  const nodes = ['docker-compose.yml', 'compose.shards.yml']
    .flatMap((file) => Object.values<Service>(parse(readFileSync(join(root, file), 'utf8'), { merge: true }).services))
    .filter(({ image, volumes }) => image === 'varve' && volumes !== undefined)
  expect(nodes).toHaveLength(9)
  for (const { environment } of nodes)
    expect(environment).toMatchObject({
      VARVE_AUTH_PASSWORD: null,
      VARVE_STORAGE_ENCRYPTION_KEY: null,
      VARVE_ARCHIVE_ENCRYPTION_KEY: null
    })
})

test.for([
  ['compose.secure.yml', 3],
  ['compose.shards.secure.yml', 10]
] as const)('in %s, the file of the password replaces a password of the shell', ([file, count]) => {
  const services = Object.values<{ environment?: Record<string, string> }>(
    parse(readFileSync(join(root, file), 'utf8')).services
  )
  const replaced = services.flatMap(({ environment = {} }) =>
    Object.keys(environment)
      .filter((name) => name.endsWith('_PASSWORD_FILE'))
      .map((name) => environment[name.replace(/_FILE$/, '')])
  )
  expect(replaced).toEqual(Array(count).fill(''))
})

test('each node publishes its console to this machine, at the address of its banner', () => {
  const read = (file: string) => parse(readFileSync(join(root, file), 'utf8'), { merge: true })
  const { port } = read('deploy/docker/config.yaml').http
  const published = ['docker-compose.yml', 'compose.shards.yml']
    .flatMap((file) => Object.values<Service>(read(file).services))
    .flatMap(({ ports = [] }) => ports.filter((entry) => entry.endsWith(`:${port}`)))
  expect(published).toEqual(Array.from({ length: 9 }, (_, i) => `127.0.0.1:${port + i}:${port}`))
  const urls = ['docker-compose.yml', 'compose.shards.yml']
    .flatMap((file) => Object.values<{ environment?: Record<string, string> }>(read(file).services))
    .flatMap(({ environment }) => environment?.['VARVE_HTTP_PUBLIC_URL'] ?? [])
  expect(urls).toEqual(published.map((_, i) => `http://127.0.0.1:${port + i}`))
})
