/** What `sluice init` writes, asks and refuses. */
import { existsSync, mkdirSync, readdirSync, renameSync, statSync, writeFileSync } from 'node:fs'
import { beforeEach, expect, it } from 'vitest'
import { parse } from 'yaml'
import { connectionOptions, propertiesOf } from '../../../src/cli/profile.ts'
import { withProperties } from '../../../src/cli/security/templates.ts'
import { readHostFile } from '../../../src/runtime/node/files/host-files.ts'
import { describeCertificate } from '../../../src/security/tls/key-stores.ts'
import { accepted } from '../../broker/config/support.ts'
import { testDirectory } from '../../support/test-directory.ts'
import { offline, read } from './support.ts'

const HOSTS = '--hosts a.test,10.0.0.2,fd00::3'
let root: string
beforeEach(() => {
  root = testDirectory()
})

const configsIn = (path: string) => Object.fromEntries(propertiesOf(readHostFile(path)))

it('gives each host the backups, the retention, the keys and the shipped unit, in private files', async () => {
  writeFileSync(`${root}/keys`, 'AWS_ACCESS_KEY_ID=id\nAWS_SECRET_ACCESS_KEY=very-secret\n')
  const { output, exitCode } = await offline(
    `init ${root}/prod ${HOSTS} --backup s3://acme/prod --region eu-west-1 --retention 30d --bucket-credentials ${root}/keys`,
  )
  expect(exitCode).toBe(0)
  expect(output).not.toMatch(/very-secret|--skip/)
  expect(configsIn(`${root}/prod/node-3/server.properties`)).toMatchObject({
    'log.dirs': '/var/lib/sluice',
    'log.retention.ms': '30d',
    'watchdog.timeout.ms': '10000',
    'observability.listener': ':9644',
    'object.store.url': 's3://acme/prod',
    'object.store.region': 'eu-west-1',
    'object.store.credentials.path': '/etc/sluice/bucket.credentials',
    'backup.enable': 'true',
  })
  expect(read(`${root}/prod/node-3/backup.key`)).toBe(read(`${root}/prod/backup.key`))
  expect(read(`${root}/prod/node-3/sluice.service`)).toBe(
    read(`${import.meta.dirname}/../../../deploy/systemd/sluice.service`),
  )
  for (const name of ['.', ...readdirSync(`${root}/prod`, { recursive: true, encoding: 'utf8' })])
    expect([name, statSync(`${root}/prod/${name}`).mode & 0o077]).toEqual([name, 0])
})

it('lets the service write to a shared directory, whatever its name', async () => {
  await offline(['init', `${root}/prod`, ...HOSTS.split(' '), '--backup', 'file:///mnt/a "b" 100%$&'])
  for (const key of ['ReadWritePaths', 'RequiresMountsFor'])
    expect(read(`${root}/prod/node-1/sluice.service`)).toContain(`\n${key}="/mnt/a \\"b\\" 100%%$&"\n`)
  expect(read(`${root}/prod/node-1/install.sh`)).toContain('useradd --uid 9092 ')
})

it('gives each Compose project its own name, limits on logs, guarded metrics and the URLs of its services', async () => {
  const names = []
  for (const parent of ['a', 'b']) {
    const { output } = await offline([
      'init',
      `${root}/${parent}/My Shop's`,
      '--compose',
      '--services',
      '--port',
      '19092',
    ])
    expect(output).toContain(`  '${root}/${parent}/My Shop'\\''s/sluice' deploy start\n`)
    expect(output).toContain('new, empty cluster')
    names.push(parse(read(`${root}/${parent}/My Shop's/docker-compose.yml`)).name)
  }
  expect(names).toEqual([expect.stringMatching(/^my-shop-s-\w{6}$/), expect.not.stringMatching(names[0])])

  const directory = `${root}/a/My Shop's`
  const { services } = parse(read(`${directory}/docker-compose.yml`), { merge: true })
  for (const { logging } of Object.values(services)) expect(logging.options['max-size']).toBe('20m')
  for (const name of ['connect', 'sql'])
    expect(services[name].command).toContain('metrics.authorization.enable=true')
  expect(read(`${directory}/.env`)).toContain('COMPOSE_PROFILES=platform')
  expect(configsIn(`${directory}/admin.properties`)).toMatchObject({
    'sluice.registry.url': 'https://localhost:18081',
    'sluice.connect.url': 'https://localhost:18083',
    'sluice.sql.url': 'https://localhost:18088',
  })
})

it('says that `security init --compose` starts an empty cluster, and leaves its metrics open', async () => {
  const { output } = await offline(`security init --compose --dir ${root}/old`)
  expect(output).toMatch(/new, empty cluster.*sluice init --project/)
  expect(read(`${root}/old/docker-compose.yml`)).not.toMatch(/metrics\.authorization|^name:/m)
})

it.each([
  [['', '', 'shop'], { 'object.store.url': 'file:///backups' }, 'docker compose --project-name shop'],
  [['a, b, c', 's3://acme/prod', 'eu-west-1', ''], { 'object.store.region': 'eu-west-1' }, 'ssh'],
])('asks a person, who answers %j', async (answers, configs, hint) => {
  const left = [...answers]
  const { output } = await offline(
    `init ${root}/prod`,
    {},
    { outputIsTerminal: true, readLine: async () => left.shift() },
  )
  expect({ left, output }).toEqual({ left: [], output: expect.stringContaining(hint) })
  expect(configsIn(`${root}/prod/node-1/server.properties`)).toMatchObject(configs)
})

it.each([
  ['', 'with --compose or --hosts'],
  [HOSTS, 'say where the backups go'],
  ['--hosts a,b --backup s3://acme', 'at least 3 nodes'],
  ['--hosts a,b,c;id --backup s3://acme', 'neither a host name nor an IP address'],
  [`${HOSTS} --backup /mnt/backups`, '--backup: expected s3://'],
  [`${HOSTS} --backup file:///var/lib/sluice/backups`, 'must be outside'],
  [`${HOSTS} --backup s3://acme --services`, 'only for --compose'],
  ['--compose --backup file:///mnt/backups', 'mount the storage'],
  ['--compose --region eu-west-1', 'need --backup s3://'],
  ['--compose --backup s3://acme --endpoint https://me:secret@s3.test', 'without a login'],
  ['--compose --backup s3://acme --bucket-credentials /dev/null', 'needs the lines'],
  [`${HOSTS} --backup file:///home/me/backups`, 'cannot see /home'],
  [`${HOSTS} --backup file:///mnt/../tmp`, 'cannot see /tmp'],
  ['--compose --backup s3://acme --endpoint http://localhost:8333', 'use http://host.docker.internal:8333'],
  ['--compose --backup s3://acme --endpoint https://[::1]', 'use https://host.docker.internal.'],
  ['--compose --address a:1', 'use --advertise HOST'],
  ['--compose --advertise box:9092', 'without a port'],
  ['--compose --advertise 0.0.0.0', 'that clients use'],
  [`${HOSTS} --backup s3://acme --advertise box`, 'use --address HOST:PORT'],
  [`${HOSTS} --backup s3://acme --address kafka`, 'expected HOST:PORT'],
  [`${HOSTS} --backup s3://acme --address a,b:1`, 'that clients use'],
  [`${HOSTS} --backup s3://acme --address a.test:9092`, 'as in a.test:9093'],
  ['--compose --retention 30', 'a time with a unit'],
  ['--compose --image $(id)', 'the name of an image'],
  ["--compose --project a'b", 'a project name'],
])('refuses "%s", and writes nothing', async (flags, problem) => {
  const { exitCode, errors } = await offline(`init ${root}/prod ${flags}`.trim())
  expect({ exitCode, errors }).toEqual({ exitCode: 1, errors: expect.stringContaining(problem) })
  expect(existsSync(`${root}/prod`)).toBe(false)
})

it('refuses a directory that Docker cannot mount', async () => {
  expect((await offline(`init ${root}/a:b --compose`)).errors).toContain(`such as ${root}/a-b`)
  expect(readdirSync(root)).toEqual([])
})

it("lets the nodes resolve the name of Docker's host, if the bucket is there", async () => {
  await offline(`init ${root}/shop --compose --backup s3://acme --endpoint http://host.docker.internal:8333`)
  const { services } = parse(read(`${root}/shop/docker-compose.yml`), { merge: true })
  expect(services['sluice-3'].extra_hosts).toEqual(['host.docker.internal:host-gateway'])
})

it('never overwrites a directory, and saves no profile in a container', async () => {
  mkdirSync(`${root}/prod`)
  writeFileSync(`${root}/prod/backup.key`, 'old')
  expect((await offline(`init ${root}/prod --compose`)).errors).toContain('is not empty')
  expect(readdirSync(`${root}/prod`)).toEqual(['backup.key'])
  const inImage = await offline(`init ${root}/new --compose --profile a`, {
    SLUICE_CONTAINER_DEFAULTS: 'true',
  })
  expect(inImage.errors).toContain('would be saved in this container')
})

it.each([
  ['init DIR --compose --profile prod', [{ profile: 'prod' }]],
  ['security init --compose --dir DIR', []],
])('keeps the logins of "%s" working after the directory has moved', async (command, others) => {
  await offline(command.replace('DIR', `${root}/before`), { HOME: root })
  renameSync(`${root}/before`, `${root}/after`)
  for (const flags of [{ commandConfig: [`${root}/after/admin.properties`] }, ...others]) {
    const { ssl } = await connectionOptions(flags, { HOME: root }, { readFile: readHostFile })
    expect(ssl.ca.replace(/\s/g, '')).toBe(read(`${root}/after/ca.pem`).replace(/\s/g, ''))
  }
})

it('edits a properties file, and keeps what the operator wrote', () => {
  const text = '# mine\r\na = 1\r\nlist: x,\\\r\n  y\r\npath=C:\\\\\r\na=2\r\ngone=1'
  expect(withProperties(text, { a: 'é\n', list: 'z', gone: null, added: '3' })).toBe(
    '# mine\nlist=z\npath=C:\\\\\na=\\u00e9\\u000a\nadded=3\n',
  )
})

it('writes a shared listener, its name in each certificate, and the HAProxy config of the manual', async () => {
  const { output } = await offline(
    `init ${root}/prod --hosts 10.0.0.1,10.0.0.2,10.0.0.3 --backup s3://acme --address kafka.example.com:9092`,
  )
  expect(output).toContain(`Run HAProxy there, with ${root}/prod/haproxy.cfg`)
  const page = read(`${import.meta.dirname}/../../../docs/operate/connecting.md`)
  expect(read(`${root}/prod/haproxy.cfg`).replace(/^#.*\n/, '')).toBe(/```text\n(.*?)```/s.exec(page)[1])

  const properties = read(`${root}/prod/node-2/server.properties`).replace(/^backup\..*/gm, '')
  const { config } = accepted({ properties })
  expect(config.sharedListener).toMatchObject({ host: 'kafka.example.com', port: 9092 })
  expect(config.securityProtocols.get('SHARED')).toBe('SASL_SSL')
  expect(describeCertificate(read(`${root}/prod/node-2/node.pem`)).alternativeNames).toContain(
    'DNS:kafka.example.com',
  )
})

it.each([
  ['', '127.0.0.1:9093:9093', 'localhost:9093', 'localhost'],
  [' --advertise box.test', '9093:9093', 'box.test:9093', 'box.test,localhost'],
  [' --advertise fd00::1', '9093:9093', '[fd00::1]:9093', '[fd00::1],localhost'],
])(
  'opens only the ports for clients to other machines, with "%s"',
  async (flags, published, address, hosts) => {
    await offline(`init ${root}/shop --compose${flags}`)
    const { services } = parse(read(`${root}/shop/docker-compose.yml`))
    expect(services['sluice-2'].ports).toEqual([published, '127.0.0.1:9645:9644'])
    expect(services.console.ports).toEqual(['127.0.0.1:8080:8080'])
    expect(configsIn(`${root}/shop/node-2/server.properties`)['advertised.listeners']).toContain(
      `CLIENT://${address},`,
    )
    expect(configsIn(`${root}/shop/admin.properties`)['sluice.service.hosts']).toBe(hosts)
  },
)
