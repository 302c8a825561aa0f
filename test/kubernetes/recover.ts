/** Runs the sample application with a login from the values, loses two volumes, and recovers. `run` starts this. */
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { execute } from '../support/processes.ts'
import { timeStep } from './load.ts'
import { eventually, Release, SMALL } from './release.ts'

const NAMESPACE = 'recover'
const release = await Release.create(NAMESPACE)
let values: object = {
  resources: SMALL,
  storage: { size: '1.5Gi' },
  security: { enabled: true },
  services: { console: { enabled: false } },
  rollout: { healthTimeoutSeconds: 10 },
  logins: { app: [{ topic: 'orders', roles: ['producer'] }] },
  apply: { prune: true, file: { topics: [{ name: 'orders', partitions: 6 }], users: [], acls: [] } },
}
const acknowledged: string[] = []

const recoverLog = (id: number): Promise<string> =>
  release.kubectl('logs', `sluice-${id}`, '--container', 'recover').catch(() => '')

/** Runs the application for some orders, and then finds every order so far exactly once. */
async function writeAndCheck(): Promise<void> {
  const manifest = readFileSync(new URL('../../deploy/helm/app.yaml', import.meta.url), 'utf8')
  const input = manifest.replace('registry.example.com/app:1', 'local/app:test')
  await execute(['kubectl', '--namespace', NAMESPACE, 'apply', '--filename', '-'], { input })
  await eventually('the application writes', () =>
    release.kubectl('logs', 'deployment/app').then(
      (log) => log.includes('Stored order'),
      () => false,
    ),
  )
  acknowledged.push(
    ...(await release.kubectl('logs', 'deployment/app')).match(/(?<=^Stored order )\S+(?=\n)/gm),
  )
  await release.kubectl('delete', 'deployment', 'app', '--cascade=foreground')

  const stored = (await release.sluice('consume', 'orders', '--format', '%k\\n')).trim().split('\n')
  const unique = new Set(stored)
  assert.deepEqual(
    { missing: acknowledged.filter((id) => !unique.has(id)), repeated: stored.length - unique.size },
    { missing: [], repeated: 0 },
  )
}

async function loseVolumes(...ids: number[]): Promise<void> {
  await release.kubectl('delete', 'pvc', ...ids.map((id) => `data-sluice-${id}`), '--wait=false')
  await release.kubectl('delete', 'pod', ...ids.map((id) => `sluice-${id}`))
}

async function install(): Promise<void> {
  assert.match(
    await release.deploy(values),
    /username: "app", password: readFileSync\("\/run\/login\/password"/,
  )
  assert.deepEqual(Object.keys((await release.get('configmap', 'sluice-ca-certificate')).data), ['ca.crt'])
  await assert.rejects(release.deploy({ ...values, recover: { from: 2 } }), /pod 2 has a quorum/)
}

/** Follows the refusal's advice. These volumes cannot grow, so the claims stay as they are. */
async function growStorage(): Promise<void> {
  const before = await release.brokerStates()
  const { length } = JSON.parse(await release.helm('history', 'sluice', '--output', 'json'))
  values = { ...values, storage: { size: '2Gi' } }
  const [remedy] = /kubectl --namespace .*orphan/.exec(
    await release.deploy(values).catch(({ stderr }) => stderr),
  )
  assert.equal(JSON.parse(await release.helm('history', 'sluice', '--output', 'json')).length, length)

  await execute(remedy.split(' '))
  await release.deploy(values)
  assert.deepEqual(await release.brokerStates(), before)
}

async function recoverFromLast(): Promise<void> {
  await loseVolumes(0, 1)
  await assert.rejects(release.deploy(values), /recover.from=ID/)

  await release.deploy({ ...values, recover: { from: 0 } }, ['--no-hooks'])
  await eventually('the wrong pod refuses', async () => (await recoverLog(0)).includes('Set recover.from=2'))

  await release.deploy({ ...values, recover: { from: 2 } })
  assert.match(await recoverLog(2), /Recovered/)
  await release.untilHealthy()
}

/** The values still ask for the recovery. */
async function recoverOnlyOnce(): Promise<void> {
  await release.deploy({ ...values, recover: { from: 2 } })
  await release.kubectl('delete', 'pod', 'sluice-2')
  await eventually('the pod skips the recovery', async () => (await recoverLog(2)).includes('ended earlier'))
  await release.untilHealthy()
  await loseVolumes(1)
  await release.untilHealthy()
  await release.deploy(values)
}

async function loseOnlyReplicas(): Promise<void> {
  await release.shell('sluice topic create single --partitions 3 --replication-factor 1')
  await release.shell(
    'for p in 0 1 2; do seq 9 | sluice produce single --partition $p; done; sluice group reset ahead --topic single --to latest --execute',
  )
  await loseVolumes(1, 2)
  await release.deploy({ ...values, recover: { from: 0 } }, ['--no-hooks'])
  await eventually('the survivor lists the loss', async () =>
    /^single .* lost$.*recover.acceptLoss=true/ms.test(await recoverLog(0)),
  )

  await release.deploy({ ...values, recover: { from: 0, acceptLoss: true } })
  await release.untilHealthy()
  const rows = JSON.parse(await release.sluice('group', 'describe', 'ahead', '--json'))
  assert.ok(rows.some(({ logEndOffset }) => logEndOffset === 0))
  assert.deepEqual(
    rows.map(({ committedOffset }) => committedOffset),
    rows.map(({ logEndOffset }) => logEndOffset),
  )
}

for (const [title, step] of [
  ['Install', install],
  ['A larger storage.size', growStorage],
  ['Two lost volumes', recoverFromLast],
  ['Restarts after the recovery', recoverOnlyOnce],
  ['Two lost volumes with only replicas', loseOnlyReplicas],
] as const)
  await timeStep(title, () => step().then(writeAndCheck))
await release.uninstall()
console.log(`OK: all ${acknowledged.length} acknowledged orders are stored exactly once`)
