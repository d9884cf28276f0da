// Checks changes of the StatefulSets with the real controllers. There is no kubelet, so the checks set the pods' status.
import { isDeepStrictEqual } from 'node:util'
import { inRoot } from '../support/project.mjs'

function run(plane, ...args) {
  const { status, stdout, stderr } = plane.kubectl(args)
  if (status !== 0) throw new Error(`kubectl ${args.join(' ')}: ${stderr}`)
  return stdout
}

const get = (plane, ...words) => JSON.parse(run(plane, 'get', ...words, '--output=json'))

function setReady(plane, pod, isReady) {
  const status = { phase: 'Running', conditions: [{ type: 'Ready', status: isReady ? 'True' : 'False' }] }
  run(plane, 'patch', 'pod', pod, '--subresource=status', `--patch=${JSON.stringify({ status })}`)
}

/** The second pod is down when the rollout begins. Each new pod is down until the script has waited for it. */
export async function rolloutFaults(plane) {
  const order = ['varve-2', 'varve-1', 'varve-3']
  for (const pod of order) setReady(plane, pod, pod !== order[0])
  await plane.until('two pods are healthy', () => get(plane, 'pdb/varve').status.currentHealthy === 2)
  const uids = get(plane, 'pods').items.map(({ metadata }) => metadata.uid)
  run(plane, 'rollout', 'restart', 'statefulset/varve')
  const script = plane.startScript(inRoot('deploy', 'k8s', 'rollout.sh'), ['varve'])
  let output = ''
  script.stdout.on('data', (chunk) => (output += chunk))
  try {
    for (let replaced = 1; replaced <= order.length; replaced++) {
      const awaited = () => /Waiting for: (.*)\n/.exec(output.split('Replacing')[replaced] ?? '')?.[1]
      await plane.until('the rollout waits', () => awaited() !== undefined || script.exitCode !== null)
      const kept = get(plane, 'pods').items.filter(({ metadata }) => uids.includes(metadata.uid))
      if (kept.length !== order.length - replaced || !output.match(/Replacing.*/)?.[0].includes(order[0]))
        return [`${kept.length} old pods are left after: ${output}`]
      setReady(plane, awaited(), true)
    }
    await plane.until('the rollout ends', () => script.exitCode !== null)
    return script.exitCode === 0 ? [] : [output]
  } finally {
    script.kill()
  }
}

/** Applying the manifests has to undo the maintenance patch, and the default strategy that earlier releases have left. */
export function reapplyFaults(plane, namespace, folder) {
  const sets = () => get(plane, '-n', namespace, 'statefulsets').items
  const specsOf = (items) => items.map(({ spec }) => spec)
  const before = sets()
  for (const { metadata } of before) {
    const patch = (flag) => run(plane, '-n', namespace, 'patch', 'statefulset', metadata.name, flag)
    if (metadata.name !== 'varve-etcd') patch(`--patch-file=${inRoot('deploy', 'k8s', 'maintenance.yaml')}`)
    patch('--patch={"spec":{"updateStrategy":null}}')
  }
  const { status, stderr } = plane.kubectl(['-n', namespace, 'apply', '-k', inRoot('deploy', folder)])
  if (status !== 0) return [stderr]
  return isDeepStrictEqual(specsOf(sets()), specsOf(before)) ? [] : ['The StatefulSets differ from their manifests.']
}
