// Tests how the files of Docker Compose get the image. scripts/check-docker.mjs runs them.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parse } from 'yaml'
import { root } from '../../support/varve.ts'

interface Service {
  readonly image?: string
  readonly build?: string
  readonly pull_policy?: string
}

test('one service builds the image, and none asks a registry for it', () => {
  const services = ['docker-compose.yml', 'compose.shards.yml']
    .flatMap((file) => Object.values<Service>(parse(readFileSync(join(root, file), 'utf8'), { merge: true }).services))
    .filter(({ image }) => image === 'varve')
  expect(services.filter(({ build }) => build !== undefined)).toHaveLength(1)
  expect(new Set(services.map((service) => service.pull_policy))).toEqual(new Set(['never']))
})
