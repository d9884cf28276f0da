// The way of the key of the data to a node on EC2, and to a pod.
import { existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'
import { test as anyTest, expect } from 'vitest'
import { parse } from 'yaml'
import { scratch } from '../../support/directory.ts'
import { needsShell, skipUnless } from '../../support/skip.ts'
import { root, runNode } from '../../support/varve.ts'

const test = anyTest.runIf(skipUnless(...needsShell))
const key = '7d'.repeat(32)

test('a node reads the key into a private file, keeps it if the secret is spoilt, and never logs it', async () => {
  const [state, directory] = [scratch(), join(scratch(), 'secrets')]
  const file = join(directory, 'storage.key')
  mkdirSync(directory)
  writeFileSync(join(state, 'secret-node'), '{"password":"example"}')
  const read = async (text: string, arn = 'key'): Promise<string> => {
    writeFileSync(join(state, 'secret-key'), text)
    const { code, stdout, stderr } = await runNode(['deploy/ec2/read-secrets.mjs'], {
      env: {
        PATH: `${join(root, 'scripts/deploy-drill/bin')}:${process.env['PATH']}`,
        STATE: state,
        AWS_DEFAULT_REGION: 'eu-central-1',
        RUNTIME_DIRECTORY: directory,
        VARVE_SECRET_ARN: 'node',
        VARVE_KEY_SECRET_ARN: arn
      }
    })
    expect(code).toBe(0)
    expect(stdout + stderr).not.toContain(key)
    return stdout + stderr
  }
  await read(key, '')
  expect(existsSync(file)).toBe(false)
  expect(await read(`${key}\n`)).toBe('storage.key is new\n')
  expect(await read(JSON.stringify({ key }))).toMatch(/must be only the key/)
  expect([readFileSync(file, 'utf8'), statSync(file).mode & 0o007]).toEqual([key, 0])
})

test('the line in the configuration of the pods names a file of the optional secret', () => {
  const textOf = (name: string): string => readFileSync(join(root, 'deploy/k8s', name), 'utf8')
  const { storage } = parse(textOf('config.yaml').replace('# encryption_key_file', 'encryption_key_file'))
  const { containers, volumes } = parse(textOf('statefulset.yaml')).spec.template.spec
  const mountPath = posix.dirname(storage.encryption_key_file)
  expect(containers[0].volumeMounts).toContainEqual({ name: 'storage', mountPath, readOnly: true })
  expect(volumes).toContainEqual({
    name: 'storage',
    secret: expect.objectContaining({ secretName: 'varve-storage', optional: true })
  })
})
