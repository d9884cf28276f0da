// The commands of scripts/deploy.sh. Terraform creates the cluster; the AWS CLI connects to its nodes through SSM.
import './support/node-version.mjs'
import { parseArgs } from 'node:util'
import { backups, restore } from './deploy/backups.mjs'
import { Commands, DeployError } from './deploy/commands.mjs'
import { apply, destroy, init, plan } from './deploy/lifecycle.mjs'
import { logs, ssh, status, test, tunnel } from './deploy/operations.mjs'

const help = `Usage: scripts/deploy.sh <command> [--dry-run]

  init                      prepare Terraform
  plan                      show what apply would change
  apply                     make or change the cluster, then wait until its nodes serve
    --replace-nodes         and replace nodes that have older settings, one after the other
    --ignore-health         replace a node even if the cluster needs it for its majority
    --force                 even if the plan or the vCPU quota of the account seems to forbid the nodes
  status                    show the nodes, the leader and the health of the cluster
  test                      write, read and delete a key, each on another node
  ssh <node>                open a shell on a node
  logs <node>               show the log of a node
    --follow                and go on with what comes
    --lines <n>             begin this many lines back (default: 200)
    --boot                  show the log of its setup instead, or its console if SSM does not reach it
  tunnel <node>             forward a port of this machine to the client port of a node
    --console               to its console instead
    --port <port>           this port (default: that of the node)
  backups                   show what can be restored from S3
  restore                   replace all data by that of the archive, after you typed the name of the cluster
    --time <time>           of this moment, such as "2026-01-31 14:05 UTC" or "10 minutes ago" (default: the newest)
    --sequence <n>          up to this write
    --backup <name>         or by this backup, such as one that a node of varve 0.2.0 has copied to S3
    --allow-plain           on nodes with a key: also accept copies from before the encryption
    --delete-data           delete the present data instead of keeping it, for volumes without room for both
  destroy                   remove the cluster, but keep its data volumes and its backups
    --delete-data           and delete the volumes, after you typed the name of the cluster

A <node> is node1, node2 or node3, or leader, follower1 or follower2: the script asks the cluster which node has that role.
With --dry-run nothing is run: the commands are shown. init, plan, apply and destroy hand further options to Terraform:

  scripts/deploy.sh apply -auto-approve

The variables are in terraform/terraform.tfvars; terraform/terraform.tfvars.example shows them.`

/** The commands with their options, and whether they accept a node or options for Terraform. */
const verbs = {
  init: { run: init, takesTerraform: true },
  plan: { run: plan, takesTerraform: true },
  apply: {
    run: apply,
    takesTerraform: true,
    options: {
      'replace-nodes': { type: 'boolean', default: false },
      force: { type: 'boolean' },
      'ignore-health': { type: 'boolean' }
    }
  },
  destroy: { run: destroy, takesTerraform: true, options: { 'delete-data': { type: 'boolean', default: false } } },
  backups: { run: backups },
  restore: {
    run: restore,
    options: {
      backup: { type: 'string' },
      time: { type: 'string' },
      sequence: { type: 'string' },
      'allow-plain': { type: 'boolean' },
      'delete-data': { type: 'boolean' }
    }
  },
  status: { run: status },
  test: { run: test },
  ssh: { run: ssh, takesNode: true },
  logs: {
    run: logs,
    takesNode: true,
    options: {
      boot: { type: 'boolean', default: false },
      follow: { type: 'boolean', default: false },
      lines: { type: 'string', default: '200' }
    }
  },
  tunnel: { run: tunnel, takesNode: true, options: { port: { type: 'string' }, console: { type: 'boolean' } } }
}

/** Options for Terraform begin with one hyphen, those of this script with two. */
const isTerraforms = (word) => /^-[a-z]/.test(word)

function parse(args) {
  const name = args.find((word) => !word.startsWith('-'))
  const verb = Object.hasOwn(verbs, name ?? '') ? verbs[name] : undefined
  if (verb === undefined) throw new DeployError(`There is no command "${name ?? ''}".\n\n${help}`, 2)
  const rest = args.toSpliced(args.indexOf(name), 1)
  const terraform = verb.takesTerraform ? rest.filter(isTerraforms) : []
  const { values, positionals } = parseArgs({
    args: rest.filter((word) => !terraform.includes(word)),
    allowPositionals: true,
    options: { 'dry-run': { type: 'boolean', default: false }, ...verb.options }
  })
  const [node, ...others] = positionals
  if (verb.takesNode && node === undefined)
    throw new DeployError(`Which node? For example: scripts/deploy.sh ${name} leader`, 2)
  const stray = verb.takesNode ? others[0] : node
  if (stray !== undefined) throw new DeployError(`"${name}" does not take "${stray}".`, 2)
  return { verb, options: { ...values, node, terraform } }
}

async function main(args) {
  if (args.length === 0 || args.includes('--help') || args.includes('-h')) return console.log(help)
  const { verb, options } = parse(args)
  await verb.run(new Commands({ isDry: options['dry-run'] }), options)
}

try {
  await main(process.argv.slice(2))
} catch (error) {
  const isUsage = error.code?.startsWith('ERR_PARSE_ARGS')
  if (!(error instanceof DeployError) && !isUsage) throw error
  console.error(error.message)
  process.exitCode = isUsage ? 2 : error.exitCode
}
