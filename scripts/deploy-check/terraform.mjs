// Checks the format of the Terraform module, its structure against the provider's schema, and the rules of rules.mjs,
// and whether these checks find mistakes. If Terraform is installed, it also checks the format and the variables, and
// renders the user data, all offline.
import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { inRoot, output } from '../support/project.mjs'
import { checkLifecycle } from './lifecycle.mjs'
import { mistakes, withMistake } from './mistakes.mjs'
import { parseModule, readSources } from './module.mjs'
import { ruleFaults } from './rules.mjs'
import { structureFaults } from './structure.mjs'
import { renderUserData, sampleValues } from './user-data.mjs'

const directory = inRoot('terraform')
/** The limit of EC2. */
const userDataBytesMax = 16_384

async function faultsOf(sources) {
  try {
    const module = await parseModule(sources)
    return [...structureFaults(module), ...(await ruleFaults(module))]
  } catch (error) {
    return [error.message]
  }
}

export async function* checkTerraform() {
  const sources = readSources(directory)
  yield ['the module against the schema and the rules', await faultsOf(sources)]
  for (const mistake of mistakes) {
    const [what, , , , expected] = mistake
    const faults = await faultsOf(withMistake(sources, mistake))
    const isFound = faults.some((fault) => expected.test(fault))
    yield [`finds ${what}`, isFound ? [] : [`found only: ${faults.join('; ') || 'nothing'}`]]
  }
  const bytes = Buffer.byteLength(renderUserData(sampleValues(1)))
  yield ['the size of the user data', bytes <= userDataBytesMax ? [] : [`${bytes} bytes are over ${userDataBytesMax}`]]
  yield ['format', formatFaults(sources)]
  if (runOffline(['version']) === undefined) console.log('terraform: is not installed: its own checks are left out')
  else {
    yield* checkWithTerraform()
    const { resources } = await parseModule(sources)
    yield* checkLifecycle([...new Set(resources.map(({ kind }) => kind))])
  }
}

/**
 * Runs a Terraform command that needs no provider, and so no registry. Returns its output, or undefined if it fails.
 */
function runOffline(args, options) {
  const env = { ...process.env, CHECKPOINT_DISABLE: '1', TF_CLI_CONFIG_FILE: '/dev/null', TF_IN_AUTOMATION: '1' }
  return output('terraform', args, { env, stdio: ['pipe', 'pipe', 'pipe'], ...options })
}

/** Checks of the format that do not need Terraform. */
function formatFaults(sources) {
  return [...sources].flatMap(([name, text]) =>
    text.split('\n').flatMap((line, i) => {
      const isOdd = name.endsWith('.tf') && /^( {2})* \S/.test(line)
      return /\t|\s$/.test(line) || isOdd
        ? [`${name}:${i + 1} is indented by other than two spaces, or ends in some`]
        : []
    })
  )
}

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
  'volume_throughput=2000',
  'kms_key_arn=alias/ebs',
  'log_level=loud',
  'backup_hours=0',
  'backup_keep=1.5',
  'tags={"aws:name"="x"}'
]

function* checkWithTerraform() {
  yield [
    'terraform fmt',
    runOffline(['fmt', '-check', '-recursive', directory]) === undefined ? ['run: terraform fmt terraform'] : []
  ]
  const work = mkdtempSync(join(tmpdir(), 'varve-terraform-'))
  try {
    cpSync(join(directory, 'variables.tf'), join(work, 'variables.tf'))
    const accepts = (...args) => runOffline(['plan', '-input=false', ...args], { cwd: work }) !== undefined
    const example = join(directory, 'terraform.tfvars.example')
    yield [
      'the variables take their defaults and the example',
      accepts() && accepts(`-var-file=${example}`) ? [] : ['they do not']
    ]
    yield [
      'the variables refuse wrong values',
      invalidValues.filter((value) => accepts(`-var=${value}`)).map((value) => `took ${value}`)
    ]
    yield ['terraform renders the user data as the drill does', renderingFaults(work)]
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
}

function renderingFaults(work) {
  const values = sampleValues(2)
  writeFileSync(join(work, 'values.json'), JSON.stringify(values))
  const template = JSON.stringify(join(directory, 'user-data.sh.tftpl'))
  const input = `base64encode(templatefile(${template}, jsondecode(file("values.json"))))\n`
  const printed = runOffline(['console'], { cwd: work, input })
  if (printed === undefined) return ['terraform cannot render it']
  const text = Buffer.from(JSON.parse(printed), 'base64').toString()
  return text === renderUserData(values) ? [] : ['the two differ']
}

export const readExample = () => readFileSync(join(directory, 'terraform.tfvars.example'), 'utf8')
