import { expect, it } from 'vitest'
import { accepted, formatted, refusal, type Setup } from './support.ts'

function inImage(setup: Setup): Setup {
  return { ...setup, environment: { SLUICE_CONTAINER_DEFAULTS: 'true', ...setup.environment } }
}

it('binds all interfaces and writes to /data, whatever else is set', () => {
  expect(accepted(inImage({ overrides: { 'num.partitions': '3' } }))).toMatchObject({
    config: {
      listeners: [{ host: '0.0.0.0', port: 9092 }],
      logDirectories: ['/data'],
      observability: { port: 9644 },
    },
    warnings: [],
  })
})

it.each<[string, Setup]>([
  ['variables', { environment: { KAFKA_LOG_DIRS: '/mine', KAFKA_LISTENERS: 'A://:1234' } }],
  ['a file', { properties: 'log.dir=/mine\nlisteners=A://:1234' }],
  [
    'a mounted file',
    { files: { '/mnt/shared/config/server.properties': 'log.dirs=/mine\nlisteners=A://:1234' } },
  ],
])('ranks below %s', (_source, setup) => {
  expect(accepted(inImage(setup))).toMatchObject({
    config: { logDirectories: ['/mine'], listeners: [{ port: 1234 }] },
    warnings: [],
  })
})

it.each(['KAFKA_LISTENERS', 'KAFKA_ADVERTISED_LISTENERS'])(
  'refuses an SSL listener without a key in %s',
  (variable) => {
    expect(refusal(inImage({ environment: { [variable]: 'SSL://kafka:9093' } }))).toContain('SSL needs a key')
  },
)

it.each([
  ['PLAINTEXT://kafka:29092,HOST://localhost:9092', [29092, 9092]],
  ['PLAINTEXT://localhost:19092', [9092, 19092]],
  ['PLAINTEXT://localhost:9093', [9092]],
  ['PLAINTEXT://proxy:443', [9092]],
])('derives listeners from %s', (advertised, ports) => {
  const environment = {
    KAFKA_ADVERTISED_LISTENERS: advertised,
    KAFKA_CONTROLLER_QUORUM_VOTERS: '1@kafka:9093',
  }
  expect(accepted(inImage({ environment })).config.listeners.map(({ port }) => port)).toEqual(ports)
})

it.each([
  ['/var/lib/kafka/data', '/var/lib/kafka/data'],
  ['/bitnami', '/bitnami/kafka/data'],
  ['/bitnami/kafka', '/bitnami/kafka/data'],
  ['/tmp/kraft-combined-logs', '/tmp/kraft-combined-logs'],
  ['/tmp', '/data'],
])('with a volume at %s, writes to %s', (mountPoint, directory) => {
  const files = { '/proc/self/mounts': `/dev/a /data ext4 rw 0 0\n/dev/a ${mountPoint} ext4 rw 0 0\n` }
  expect(accepted(inImage({ files })).config.logDirectories).toEqual([directory])
})

it('never hides data in /data', () => {
  const [environment, files] = [{ KAFKA_LOG_DIRS: '/mine' }, formatted('/data')]
  expect(accepted(inImage({ environment, files }))).toMatchObject({
    config: { logDirectories: ['/data'] },
    warnings: [expect.stringContaining('move the files there')],
  })
  expect(refusal(inImage({ environment, files: { ...files, ...formatted('/mine') } }))).toContain(
    'both /data and /mine hold data',
  )
  expect(
    accepted(inImage({ environment: { SLUICE_LOG_DIRS: '/mine' }, files })).config.logDirectories,
  ).toEqual(['/mine'])
})

it.each([
  ['6.10.14-linuxkit', ['192.168.65.1', '172.17.0.1']],
  ['6.6.87-microsoft-standard-WSL2', []],
  ['6.8.0-generic', []],
])('recognizes host gateways only on Docker Desktop: %s', (kernel, gateways) => {
  const files = {
    '/proc/sys/kernel/osrelease': kernel,
    '/proc/net/route': 'eth0\t00000000\t010011AC\t0003\neth0\t000011AC\t00000000\t0001\n',
  }
  expect(accepted(inImage({ files })).config.hostGateways).toEqual(gateways)
})
