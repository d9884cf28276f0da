// Checks the Terraform module with Terraform and the real AWS provider.
import { cpSync, mkdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { releases } from '../support/releases.mjs'
import { checkExistingVpc, checkLifecycle, checkReleased, checkSettings, checkZones, tagsOf } from './lifecycle.mjs'
import { Sandbox } from './sandbox.mjs'
import { renderUserData, sampleValues } from './user-data.mjs'

const invalidValues = [
  'name=Varve',
  'name=v',
  'region=Frankfurt',
  'architecture=arm',
  'instance_type=t4g.small',
  'ami_id=amazon-linux',
  'artefact=varve.zip',
  'vpc_cidr=10.0.0.0/28',
  'public_access=true',
  'client_cidrs=["0.0.0.0/0"]',
  'client_cidrs=["10.0.0.1"]',
  'client_port=80',
  'peer_port=9000',
  'cluster_port=9100',
  'volume_size=0',
  'volume_iops=100',
  'volume_throughput=2001',
  'volume_throughput=751',
  'volume_iops=25001',
  'zones=[]',
  'zones=["euc1-az1"]',
  'name=sg',
  'kms_key_arn=alias/ebs',
  `storage_key_secret_arn=${'ab'.repeat(32)}`,
  'log_level=loud',
  'subnet_ids=[]',
  'subnet_ids=["vpc-0123456789abcdef0"]',
  'private_ips=["10.0.0.10","10.0.1.10","10.0.2.10"]',
  'aws_cidrs=[]',
  'settings={"storge.cache_size"="1GiB"}',
  'settings={"server.port"="1"}',
  'settings={"http.rest_token"="x"}',
  'settings={"storage.cache_size"="1\\nGiB"}',
  'backup_hours=0',
  'backup_keep=1.5',
  'tags={"aws:name"="x"}',
  tagsOf(49)
]

export const checkProvider = () => inSandbox(checkModule)
export const checkVpc = () => inSandbox(checkExistingVpc)

/** 0.1.0 has no module. */
export async function* checkStates() {
  for (const release of releases.slice(1)) yield* inSandbox((sandbox) => checkReleased(sandbox, release))
}

async function* inSandbox(check) {
  const sandbox = new Sandbox()
  try {
    await sandbox.start()
    yield* check(sandbox)
  } catch (error) {
    yield ['Terraform runs', error.message.split('\n')]
  } finally {
    sandbox.close()
  }
}

function* checkModule(sandbox) {
  for (const args of [['validate'], ['fmt', '-check', '-diff']]) {
    const { status, text } = sandbox.run(...args)
    yield [`terraform ${args[0]}`, status === 0 && !text.includes('Warning') ? [] : text.split('\n')]
  }
  yield* checkVariables(sandbox)
  yield* checkZones(sandbox)
  yield* checkSettings(sandbox)
  sandbox.adaptToMoto()
  yield* checkLifecycle(sandbox)
}

/** Uses a module that has only the variables, because it starts faster without the provider. */
function* checkVariables(sandbox) {
  const at = (...names) => join(sandbox.directory, ...names)
  mkdirSync(at('variables'))
  cpSync(at('variables.tf'), at('variables', 'variables.tf'))
  const run = (...args) => sandbox.run('-chdir=variables', ...args)
  const accepts = (...args) => run('plan', ...args).status === 0
  yield [
    'the variables take their defaults and the example',
    accepts() && accepts('-var-file=../terraform.tfvars.example') ? [] : ['they do not']
  ]
  yield [
    'the variables refuse wrong values',
    invalidValues.filter((value) => accepts(`-var=${value}`)).map((value) => `took ${value}`)
  ]
  const key = 'ab'.repeat(32)
  const { text } = run('plan', `-var=storage_key_secret_arn=${key}`)
  yield ['a key in place of its ARN is not shown', text.includes(key) ? [text] : []]
  const values = sampleValues(2)
  writeFileSync(at('variables', 'values.json'), JSON.stringify(values))
  const rendering = 'templatefile("../user-data.sh.tftpl", jsondecode(file("values.json")))'
  writeFileSync(at('variables', 'output.tf'), `output "text" { value = ${rendering} }`)
  run('apply', '-auto-approve')
  const isSame = run('output', '-json', 'text').json() === renderUserData(values)
  yield ['terraform renders the user data as the drill does', isSame ? [] : ['the two differ']]
}
