/** Backs up and tiers to an S3 server, loses every volume, and restores. The pods have a user id that the image lacks. `run` starts this. */
import assert from 'node:assert/strict'
import { randomBytes } from 'node:crypto'
import { connect, createServer } from 'node:net'
import { pipeline } from 'node:stream'
import { PASSWORD, startS3 } from '../integration/connectors/servers.ts'
import { timeStep } from './load.ts'
import { eventually, HOST, Release, SMALL } from './release.ts'

const S3_PORT = 9000
const USER_ID = 1_000_680_000
const RECORDS = "seq --format '%01000g' 4000"

const release = await Release.create('restore')
const values = {
  resources: SMALL,
  podSecurityContext: { runAsUser: USER_ID, runAsGroup: null, fsGroup: USER_ID },
  serviceAccount: { create: true },
  security: { enabled: true, passwordSecret: 'passwords' },
  objectStore: {
    url: 's3://lake/prod',
    endpoint: `http://${HOST}:${S3_PORT}`,
    credentialsSecret: 's3',
    keySecret: 'key',
  },
  backup: { enabled: true },
  logins: { app: [{ topic: 'orders', roles: ['producer'] }] },
  tiering: { enabled: true },
  config: { 'log.retention.check.interval.ms': 1_000, 'remote.log.manager.task.interval.ms': 1_000 },
}
const restoring = { ...values, restore: { enabled: true } }
const restoreLog = () => release.kubectl('logs', 'sluice-0', '--container', 'restore')

async function install(): Promise<void> {
  await release.createSecret('s3', { AWS_ACCESS_KEY_ID: 'test', AWS_SECRET_ACCESS_KEY: PASSWORD })
  await release.createSecret('key', { key: randomBytes(32).toString('base64') })
  await release.createSecret('passwords', { admin: 'admin-secret', services: 'services-secret' })
  await release.deploy(values)
  assert.equal(Number(await release.shell('id -u')), USER_ID)
}

async function writeAndBackUp(): Promise<void> {
  await release.shell(`
    sluice topic create orders -p 1
    sluice topic create history -p 1 -c remote.storage.enable=true -c segment.bytes=1048576 -c local.retention.ms=1000
    for topic in orders history; do ${RECORDS} | sluice produce $topic; done`)
  await eventually(
    'the first segment is only in the bucket',
    async () => !/^0{20}\.log$/m.test(await release.shell('ls /data/history-0')),
  )
  await release.sluice('backup', 'create')
  await release.sluice('backup', 'verify')
}

async function rehearse(): Promise<void> {
  await release.kubectl('create', 'job', 'rehearsal', '--from=cronjob/sluice-rehearsal')
  await eventually(
    'the rehearsal ends',
    async () => (await release.get('job', 'rehearsal')).status.conditions?.length > 0,
  )
  assert.match(await release.kubectl('logs', 'job/rehearsal'), /^orders +4000 .*The rehearsal passed/ms)
}

async function loseCluster(): Promise<void> {
  await assert.rejects(release.deploy(restoring), /restore.enabled needs a new cluster/)
  await release.uninstall()
  await assert.rejects(release.deploy(restoring), /restore.enabled needs a new cluster/)
  await release.kubectl('delete', 'pvc', '--all')
}

async function failToRestore(): Promise<void> {
  await release.deploy({ ...values, restore: { enabled: true, args: ['--topic=misspelt'] } }, ['--no-hooks'])
  await eventually('the restore fails', () =>
    restoreLog().then(
      (log) => log.includes('misspelt'),
      () => false,
    ),
  )
  const { items } = await release.get('pods', '--selector', 'app.kubernetes.io/component=broker')
  assert.deepEqual(
    items.map(({ status }) => status.phase),
    Array(3).fill('Pending'),
  )
}

/** The console becomes ready only if its restored user can log in. */
async function restore(): Promise<void> {
  await release.deploy({ ...restoring, rollout: { policy: 'manual' } }, ['--no-hooks'])
  await release.kubectl('delete', 'pods', '--all')
  await release.deploy(restoring)
  console.log(await restoreLog())
  await eventually('every broker has a copy', async () => {
    const pending = JSON.parse(await release.sluice('partition', 'list-reassignments', '-o', 'json'))
    const logs = await release.kubectl('exec', 'sluice-2', '--container', 'broker', '--', 'ls', '/data')
    return pending.length === 0 && logs.includes('orders-0') && logs.includes('history-0')
  })
  await release.untilHealthy()
  await release.shell(
    `for topic in orders history; do cmp <(${RECORDS}) <(timeout 120 sluice consume $topic --max 4000); done`,
  )
  await release.sluice('backup', 'create')

  // The new release has generated another password than the point has.
  const password = await release.secret('sluice-login-app', 'password')
  await release.shell(`
    printf '%s\\n' security.protocol=SASL_SSL sasl.mechanism=SCRAM-SHA-512 sasl.username=app sasl.password=${password} \\
      ssl.truststore.type=PEM ssl.truststore.location=/etc/sluice/ca.crt bootstrap.servers=sluice:9092 >/tmp/app
    sluice topic describe orders --command-config /tmp/app`)
}

/** `restore.enabled` is still set, and must not take the cluster back to the backup. */
async function loseFirstVolume(): Promise<void> {
  await release.shell('echo newer | sluice produce orders')
  await release.kubectl('delete', 'pvc', 'data-sluice-0', '--wait=false')
  await release.kubectl('delete', 'pod', 'sluice-0')
  await release.untilHealthy()
  assert.match(await restoreLog(), /A voter is running/)
  assert.equal(await release.shell('timeout 120 sluice consume orders --max 4001 | tail -n 1'), 'newer\n')
}

// The server listens on loopback, which the pods cannot reach. Their clients report a broken connection.
const s3 = await startS3()
const proxy = createServer((socket) =>
  pipeline(socket, connect(Number(new URL(s3.url).port), '127.0.0.1'), socket, () => {}),
)
proxy.listen(S3_PORT, HOST)
try {
  await timeStep('Install', install)
  await timeStep('Write, tier and back up', writeAndBackUp)
  await timeStep('Rehearse', rehearse)
  await timeStep('Lose the cluster', loseCluster)
  await timeStep('A failed restore starts no broker', failToRestore)
  await timeStep('Restore', restore)
  await timeStep('Lose the restored volume', loseFirstVolume)
  await timeStep('Turn the restore off', () => release.deploy(values))
  await release.uninstall()
  console.log('OK: the local and the tiered records were restored')
} finally {
  proxy.close()
  await s3.close()
}
