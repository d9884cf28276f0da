// Checks the manifests of deploy/k8s and deploy/k8s-shards: with a real API server, for consistency with each other, and
// whether varve accepts their configuration.
import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { parseAllDocuments } from 'yaml'
import { makeCertificates, makeDocumentedCertificates } from '../support/certificates.mjs'
import { inRoot } from '../support/project.mjs'
import { ControlPlane } from './api-server.mjs'
import { reapplyFaults, rolloutFaults } from './rollout.mjs'

const directory = inRoot('deploy', 'k8s')
const strictly = ['--validate=strict', '--warnings-as-errors']

const faultsOf = ({ status, stderr }) => (status === 0 ? [] : [stderr.trim()])

/** Runs the commands of docs/deploy/kubernetes.md that create objects, in a namespace with the strictest pod security. */
function deploy(plane, namespace) {
  const flag = namespace === 'default' ? '' : `-n ${namespace} `
  // The procedures need running pods. test/system/deploy/kubernetes.test.ts rehearses them.
  const [page] = readFileSync(inRoot('docs', 'deploy', 'kubernetes.md'), 'utf8').split('\n## Procedures\n')
  const documented = [...page.matchAll(new RegExp(`^kubectl (${flag}(?:create|apply) .*)$`, 'gm'))].map(([, line]) => [
    ...line.split(' ').map((word) => (word.startsWith('deploy/') ? inRoot(word) : word)),
    ...strictly
  ])
  const levels = ['enforce', 'warn'].map((mode) => `pod-security.kubernetes.io/${mode}=restricted`)
  return [['label', 'namespace', namespace, ...levels], ...documented].flatMap((args) => faultsOf(plane.kubectl(args)))
}

/** Checks that the claims, secrets and ConfigMap of each pod exist, with the files that the configuration names. */
function volumeFaults(pods, objects) {
  const find = (kind, name) => objects.find((one) => one.kind === kind && one.metadata.name === name)
  const config = readFileSync(join(directory, 'config.yaml'), 'utf8').replace(/^ *#.*/gm, '')
  return pods.flatMap(({ metadata, spec }) => {
    const [{ name: program, volumeMounts, command, env }] = spec.containers
    const files = volumeMounts.flatMap(({ name, mountPath }) => {
      const { secret, configMap, persistentVolumeClaim: claim } = spec.volumes.find((volume) => volume.name === name)
      if (claim) return find('PersistentVolumeClaim', claim.claimName) ? [`${mountPath}/data`] : []
      // The files belong to root, so varve reads them through its group.
      if (secret && secret.defaultMode !== 0o440) return []
      const source = find('Secret', secret?.secretName) ?? find('ConfigMap', configMap?.name)
      return Object.keys(source?.data ?? {}).map((file) => `${mountPath}/${file}`)
    })
    const texts = [...command, ...env.map(({ value }) => value), program === 'varve' ? config : '']
    const needed = texts.join(' ').match(/(?<=[ =])\/\S+/g)
    return needed.filter((path) => !files.includes(path)).map((path) => `${metadata.name} has no ${path}`)
  })
}

/** Checks rules that the schema does not have, but a varve cluster needs. */
function ruleFaults(manifests) {
  const all = (kind) => manifests.filter((manifest) => manifest.kind === kind)
  const [{ metadata, spec }] = all('StatefulSet')
  const pod = spec.template.spec
  const [container] = pod.containers
  const ports = new Set(container.ports.map(({ name }) => name))
  const members = all('Service').find((service) => service.metadata.name === spec.serviceName)
  const labels = JSON.stringify(spec.selector.matchLabels)
  const selectors = [
    ...all('Service').map((service) => service.spec.selector),
    ...all('PodDisruptionBudget').map((budget) => budget.spec.selector.matchLabels),
    ...all('NetworkPolicy').map((policy) => policy.spec.podSelector.matchLabels),
    spec.template.metadata.labels
  ]
  const used = [
    ...all('Service').flatMap((service) => service.spec.ports.map(({ targetPort }) => targetPort)),
    ...all('NetworkPolicy').flatMap((policy) =>
      policy.spec.ingress.flatMap((rule) => rule.ports.map(({ port }) => port))
    ),
    ...['startupProbe', 'livenessProbe', 'readinessProbe'].map((probe) => container[probe]?.httpGet.port)
  ]
  const rules = {
    'all members start at once': spec.podManagementPolicy === 'Parallel',
    'only evictions replace pods': spec.updateStrategy?.type === 'OnDelete',
    'rollout.sh finds the budget': all('PodDisruptionBudget').some((budget) => budget.metadata.name === metadata.name),
    'node ids begin at 1': spec.ordinals?.start === 1,
    'no service links': pod.enableServiceLinks === false,
    'the members have names of their own, also before they are ready':
      members?.spec.clusterIP === 'None' && members.spec.publishNotReadyAddresses === true,
    'a disruption leaves a majority': all('PodDisruptionBudget').some(
      ({ spec: { maxUnavailable } }) => maxUnavailable === 1
    ),
    'all selectors choose the same pods': selectors.every((selector) => JSON.stringify(selector) === labels),
    'all ports exist': used.every((port) => ports.has(port)),
    'all volumes exist': container.volumeMounts.every(({ name }) =>
      [...pod.volumes, ...spec.volumeClaimTemplates.map((claim) => claim.metadata)].some(
        (volume) => volume.name === name
      )
    ),
    'the container is locked down':
      pod.securityContext.runAsNonRoot === true &&
      container.securityContext.readOnlyRootFilesystem === true &&
      container.securityContext.allowPrivilegeEscalation === false &&
      container.securityContext.capabilities.drop.includes('ALL')
  }
  return Object.entries(rules)
    .filter(([, holds]) => !holds)
    .map(([rule]) => `${metadata.name}: not so: ${rule}`)
}

/** Has varve read the configuration with the environment variables of each pod of one group. */
function configurationFaults(pods) {
  return pods.flatMap(({ metadata, spec }) => {
    const host = `${spec.hostname}.${spec.subdomain}`
    const labels = Object.entries(metadata.labels).map(([name, value]) => [`metadata.labels['${name}']`, value])
    const fields = { 'metadata.name': metadata.name, ...Object.fromEntries(labels) }
    const env = {}
    // The API server leaves out an empty value.
    for (const { name, value = '', valueFrom } of spec.containers[0].env)
      env[name] = valueFrom ? fields[valueFrom.fieldRef.fieldPath] : value.replace(/\$\((\w+)\)/g, (_, one) => env[one])
    const args = [inRoot('dist', 'server', 'cli.js'), 'config', 'print', '-f', join(directory, 'config.yaml')]
    const { status, stdout, stderr } = spawnSync(process.execPath, args, {
      encoding: 'utf8',
      env: { ...process.env, ...env }
    })
    if (status !== 0) return [`${metadata.name}: ${stderr}`]
    const wanted = [
      `id: ${metadata.name.at(-1)}`,
      `advertise: "${host}:9000"`,
      ...pods.map((pod) => `${pod.spec.hostname}.${spec.subdomain}`)
    ]
    return wanted.filter((line) => !stdout.includes(line)).map((line) => `${metadata.name} has no ${line}`)
  })
}

/**
 * Each mistake: its title, the kind of manifest, the change that makes the mistake, and a pattern for the expected
 * fault.
 */
const mistakes = [
  [
    'a misspelt field',
    'StatefulSet',
    ({ spec }) => Object.assign(spec, { podManagmentPolicy: 'Parallel' }),
    /podManagmentPolicy/
  ],
  ['a text for a number', 'StatefulSet', ({ spec }) => Object.assign(spec, { replicas: 'three' }), /replicas|number/],
  ['a port above 65535', 'Service', ({ spec }) => Object.assign(spec.ports[0], { port: 90000 }), /65535/],
  [
    'a pod without a seccomp profile',
    'StatefulSet',
    ({ spec }) => delete spec.template.spec.securityContext.seccompProfile,
    /PodSecurity/
  ],
  ['a missing selector', 'StatefulSet', ({ spec }) => delete spec.selector, /selector/],
  ['members that wait for each other', 'StatefulSet', ({ spec }) => delete spec.podManagementPolicy, /start at once/],
  [
    'a port that does not exist',
    'Service',
    ({ spec }) => Object.assign(spec.ports[0], { targetPort: 'redis' }),
    /ports exist/
  ],
  [
    'a selector of other pods',
    'PodDisruptionBudget',
    ({ spec }) => Object.assign(spec.selector, { matchLabels: { app: 'x' } }),
    /same pods/
  ]
]

function* findMistakes(plane, manifests) {
  for (const [what, kind, change, expected] of mistakes) {
    const copies = structuredClone(manifests)
    const changed = copies.find((manifest) => manifest.kind === kind)
    change(changed)
    const copy = JSON.stringify({ ...changed, metadata: { ...changed.metadata, name: 'mistake' } })
    const refusals = faultsOf(plane.kubectl(['create', '--dry-run=server', ...strictly, '--filename=-'], copy))
    const faults = refusals.length > 0 ? refusals : ruleFaults(copies)
    yield [
      `finds ${what}`,
      faults.some((fault) => expected.test(fault)) ? [] : [`found only: ${faults.join('; ') || 'nothing'}`]
    ]
  }
}

async function* checkShards(plane) {
  const list = (...words) => JSON.parse(plane.kubectl(['-n', 'shards', 'get', ...words, '--output=json']).stdout).items
  makeDocumentedCertificates('k8s-shard-certs', plane.directory)
  const refusals = deploy(plane, 'shards')
  yield ['shards: the API server accepts the documented commands without a warning', refusals]
  if (refusals.length > 0) return
  const [job] = list('jobs')
  const shards = job.spec.template.spec.containers[0].env.find(({ name }) => name === 'SHARDS').value.split(' ')
  const groups = [...shards.map((name) => `varve/shard=${name}`), 'app.kubernetes.io/name=varve-etcd']
  await plane.until(
    'the pods of etcd and of the shards of the job are admitted',
    () => list('pods').length === 3 * groups.length
  )
  await plane.until('each disruption budget counts one group', () =>
    list('pdb').every(({ status }) => status.expectedPods === 3)
  )
  yield [
    'shards: the volumes of each pod',
    volumeFaults([...list('pods'), job.spec.template], list('secrets,configmaps,pvc'))
  ]
  for (const group of groups) {
    yield [`${group}: the manifests against each other`, ruleFaults(list('sts,svc,pdb,netpol', '-l', group))]
    if (group !== groups.at(-1))
      yield [`${group}: the configuration of each pod`, configurationFaults(list('pods', '-l', group))]
  }
  yield ['shards: the manifests apply to changed StatefulSets', reapplyFaults(plane, 'shards', 'k8s-shards')]
}

export async function* checkKubernetes() {
  const plane = new ControlPlane()
  const list = (kinds) => JSON.parse(plane.kubectl(['get', kinds, '--output=json']).stdout).items
  try {
    await plane.start()
    makeCertificates(join(plane.directory, 'k8s-certs'), ['varve'])
    writeFileSync(join(plane.directory, 'k8s-certs', 'password'), 'a password of this check')
    writeFileSync(join(plane.directory, 'k8s-certs', 'storage.key'), 'ab'.repeat(32))
    writeFileSync(join(plane.directory, '.env'), 'VARVE_ARCHIVE_URL=s3://bucket/orders\n')
    const refusals = deploy(plane, 'default')
    yield ['the API server accepts the documented commands without a warning', refusals]
    if (refusals.length > 0) return
    const manifests = parseAllDocuments(plane.kubectl(['kustomize', directory]).stdout).map((one) => one.toJS())
    yield ['the manifests against each other', ruleFaults(manifests)]
    await plane.until('three pods are admitted', () => list('pods').length === 3)
    await plane.until('the disruption budget counts them', () => list('pdb')[0].status.expectedPods === 3)
    const pods = list('pods')
    yield ['the volumes of each pod', volumeFaults(pods, list('secrets,configmaps,pvc'))]
    yield ['the configuration of each pod', configurationFaults(pods)]
    yield* findMistakes(plane, manifests)
    yield ['a rollout stops no ready pod while another one is down', await rolloutFaults(plane)]
    yield ['the manifests apply to a changed StatefulSet', reapplyFaults(plane, 'default', 'k8s')]
    yield* checkShards(plane)
  } finally {
    await plane.stop()
  }
}
