// Reads the secret of the node from Secrets Manager, and writes its fields to the files password, ca.pem, cert.pem and
// key.pem in RUNTIME_DIRECTORY. The secret is a JSON object with the fields password, ca, cert and key; without TLS
// only the password is needed. varve-secrets.service runs this program.
//
// If VARVE_KEY_SECRET_ARN is set, the text of that secret is the key of the data, and becomes the file storage.key.
//
// If the files do not exist yet, the program waits until it can read the secret. Otherwise a failure leaves the files
// unchanged, so that varve can start while Secrets Manager cannot be reached.
import { execFile } from 'node:child_process'
import { existsSync, readFileSync, renameSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'

const files = { password: 'password', ca: 'ca.pem', cert: 'cert.pem', key: 'key.pem' }
const retryMs = 10_000
const directory = process.env.RUNTIME_DIRECTORY
const secretId = process.env.VARVE_SECRET_ARN
const keySecretId = process.env.VARVE_KEY_SECRET_ARN
if (!directory || !secretId) throw new Error('RUNTIME_DIRECTORY and VARVE_SECRET_ARN must be set.')

async function textOf(id) {
  const args = ['secretsmanager', 'get-secret-value', '--secret-id', id, '--query', 'SecretString', '--output', 'text']
  return (await promisify(execFile)('aws', args, { timeout: 60_000 })).stdout
}

async function readKey(id) {
  const key = (await textOf(id)).trim()
  if (/^([\da-f]{64}|[\w+/-]{43}=?)$/i.test(key)) return key
  throw new Error(`The text of ${id} must be only the key: 32 bytes in hex or base64.`)
}

async function readSecret() {
  const secret = JSON.parse(await textOf(secretId))
  if (typeof secret.password !== 'string' || secret.password === '') throw new Error('The secret has no password.')
  return secret
}

/** Replaces a file only if its content has changed, because varve reloads its certificate whenever the file changes. */
function keep(name, content) {
  const path = join(directory, name)
  if (existsSync(path) && readFileSync(path, 'utf8') === content) return
  writeFileSync(`${path}.new`, content, { mode: 0o640 })
  renameSync(`${path}.new`, path)
  console.log(`${name} is new`)
}

/** Repeats `renew` until it succeeds, unless an earlier run has written the file `needed`. */
async function untilThere(needed, renew) {
  for (;;) {
    try {
      return await renew()
    } catch (error) {
      // The standard error of the AWS CLI never contains the secret. A message of JSON.parse may, so it is not logged.
      const reason = error instanceof SyntaxError ? 'it is not JSON' : error.stderr?.trim() || error.message
      console.error(`The secret cannot be read: ${reason}`)
      if (existsSync(join(directory, needed))) {
        console.error('The files of before stay in use.')
        return
      }
      await sleep(retryMs)
    }
  }
}

await untilThere(files.password, async () => {
  const secret = await readSecret()
  for (const [field, name] of Object.entries(files)) if (secret[field] !== undefined) keep(name, secret[field])
})
if (keySecretId) await untilThere('storage.key', async () => keep('storage.key', await readKey(keySecretId)))
