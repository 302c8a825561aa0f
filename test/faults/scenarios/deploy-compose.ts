/**
 * Loses one, two and all volumes of a Compose deployment whose backups are on an S3-compatible server.
 *
 *   CONNECTOR_SERVERS=$(.ci/connector-servers) npm run faults -- deploy-compose [--backup directory] [--image NAME] [--only PATTERN]    (root, Linux, Docker)
 *
 * The operator is not root, has another user id than the containers, and has only Docker.
 */
import assert from 'node:assert/strict'
import { chmodSync, cpSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { connect, createServer } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { pipeline } from 'node:stream'
import { freePortWith } from '../../cluster/support/free-port.ts'
import { ROOT } from '../../docs/pages.ts'
import { PASSWORD, startS3 } from '../../integration/connectors/servers.ts'
import { docker } from '../../integration/docker/docker-cli.ts'
import { execute, launch, tryExecute } from '../../support/processes.ts'
import { Disasters } from '../support/disasters.ts'
import { conclude, textArgument, wordArgument } from '../support/script.ts'

const USER_ID = 4_321
const IDS = [1, 2, 3, 4]
const usesDirectory = wordArgument('backup', ['directory']) !== null
const image = textArgument('image') ?? (await docker('build', '--quiet', ROOT))

const root = mkdtempSync(join(tmpdir(), 'sluice-deploy-'))
const directory = join(root, 'shop')
const port = await freePortWith([0, 1, 2, 3, 552, 553, 554, 555])
const user = [
  'setpriv',
  `--reuid=${USER_ID}`,
  `--regid=${USER_ID}`,
  `--groups=${statSync('/var/run/docker.sock').gid}`,
]
const env = { HOME: root, PATH: '/usr/bin:/bin' }
const attempt = (command: string, cwd = directory) =>
  tryExecute([...user, 'sh', '-ec', command], { cwd, env, input: '' })
const servicesOf = (ids: readonly number[]): string => ids.map((id) => `sluice-${id}`).join(' ')

const disasters: Disasters = new Disasters({
  directory,
  brokers: [0, 1, 2].map((index) => `127.0.0.2:${port + index}`).join(),
  attempt,
  launch: (command) => launch([...user, 'sh', '-ec', command], { cwd: directory, env, detached: true }),
  stop: (ids) => disasters.run(`docker compose stop ${servicesOf(ids)}`),
  loseDisks: (ids) =>
    disasters.run(`docker compose down --volumes ${ids.length === IDS.length ? '' : servicesOf(ids)}`),
  boot: (ids) => disasters.run(`docker compose up --detach ${servicesOf(ids)}`),
})

// The server listens on loopback, which the containers cannot reach. Their clients report a broken connection.
const s3 = usesDirectory ? null : await startS3()
const s3Port = Number(new URL(s3?.url ?? 'http://none').port)
const proxy = createServer((socket) => pipeline(socket, connect(s3Port, '127.0.0.1'), socket, () => {}))

async function init(): Promise<void> {
  const plugins = await docker('info', '--format', '{{range .ClientInfo.Plugins}}{{println .Path}}{{end}}')
  cpSync(/.*docker-compose$/m.exec(plugins)[0], `${root}/.docker/cli-plugins/docker-compose`, {
    dereference: true,
  })
  writeFileSync(`${root}/keys`, `AWS_ACCESS_KEY_ID=test\nAWS_SECRET_ACCESS_KEY=${PASSWORD}\n`)
  chmodSync(root, 0o755)
  await execute(['chown', '-R', `${USER_ID}:${USER_ID}`, root])

  // A port that is published on loopback only would refuse the advertised address.
  const command = `docker run --rm --user "$(id -u):$(id -g)" -v "$PWD:$PWD" -w "$PWD" ${image} init shop --compose --image ${image} --port ${port} --advertise 127.0.0.2`
  let bucket = ''
  if (s3 !== null) {
    bucket = '--backup s3://lake/shop --bucket-credentials keys --endpoint'
    const { stderr } = await attempt(`${command} ${bucket} http://localhost:${s3Port}`, root)
    bucket += ` ${/use (http\S+)\./.exec(stderr)[1]}`
  }
  const { code, output } = await attempt(`${command} ${bucket}`, root)
  assert.equal(code, 0, output)
}

async function setUp(): Promise<void> {
  await init()
  const unowned = await attempt(`docker run --rm --volume ${root}/unowned:/data ${image}`)
  assert.match(unowned.stderr, /user id 1000.*chown -R 1000/)
  const gateway = /inet ([\d.]+)/.exec(await execute(['ip', '-4', 'address', 'show', 'docker0']))[1]
  if (s3 !== null) {
    await assert.rejects(disasters.run('./sluice deploy start'), /ECONNREFUSED.*nothing was started/s)
    proxy.listen(s3Port, gateway)
  }
  await disasters.setUp()
  await disasters.run(
    './sluice deploy add-broker 4 && ./sluice cluster balance --execute && ./sluice deploy rehearse',
  )
  const refused = await attempt('./sluice restore --from s3://lake/shop --data-dir /data --execute')
  assert.match(refused.stderr, /nothing was restored.*deploy restore/s)
}

async function replaceDiskWithLostAndFound(): Promise<void> {
  await disasters.run('docker compose exec -T --user 0 sluice-2 mkdir -m 700 /data/lost+found')
  await disasters.run('./sluice deploy replace-disk 2 --execute')
}

async function restartApplication(): Promise<void> {
  const service = { image, command: 'sleep infinity', healthcheck: { test: ['CMD', 'true'], interval: '1s' } }
  writeFileSync(`${directory}/docker-compose.override.yml`, JSON.stringify({ services: { app: service } }))
  const startTime = () =>
    disasters.run(
      "docker inspect --format '{{.State.Running}} {{.State.StartedAt}}' $(docker compose ps --all --quiet app)",
    )
  await disasters.run('docker compose up --detach app')
  const before = await startTime()
  await disasters.run('./sluice deploy restore --execute')
  assert.match(await startTime(), /^true /)
  assert.notEqual(await startTime(), before)
}

const violations: string[] = []
try {
  await disasters.step('Set up', setUp)
  await disasters.step('Replace a disk that has lost+found', replaceDiskWithLostAndFound)
  await disasters.meetAll(IDS)
  await disasters.step('Stop and start an application of the project', restartApplication)
  await disasters.run('docker compose --profile platform down --volumes && rm -rf backups')
} catch (error) {
  violations.push(error.stack)
  console.log((await attempt('docker compose logs --tail 10')).output)
} finally {
  await attempt('docker compose --profile platform down --volumes --timeout 0')
  proxy.close()
  await s3?.close()
  rmSync(root, { recursive: true })
}
conclude(violations, `all ${disasters.orderCount} acknowledged orders are stored exactly once`)
