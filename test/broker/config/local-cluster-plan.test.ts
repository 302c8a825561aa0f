import { expect, it } from 'vitest'
import { planLocalCluster } from '../../../src/broker/config/hosts/local-cluster-plan.ts'
import { accepted, formatted, type Setup, sourcesOf } from './support.ts'

const plan = (count: number, setup: Setup) => planLocalCluster(count, sourcesOf(setup))
const VOTERS = '1@127.0.0.1:10092,2@127.0.0.1:10093,3@127.0.0.1:10094'

it('gives each node its own ports and directories', () => {
  const { nodes } = plan(3, {
    environment: { SLUICE_DATA_DIR: '/d' },
    overrides: { 'observability.listener': ':9644', 'metadata.log.dir': '/m', 'num.partitions': '2' },
  })
  expect(nodes[2]?.arguments.join(' ')).toBe(
    `start --node-id 3 --listen localhost:9094 --quorum ${VOTERS} --data-dir /d/3 --set num.partitions=2 --set observability.listener=:9646 --set metadata.log.dir=/m/3 --set advertised.listeners=PLAINTEXT://127.0.0.1:9094`,
  )
})

it('keeps the listeners of a secured config', () => {
  const { nodes } = plan(3, { properties: 'listeners=SASL_SSL://localhost:7000,SSL://:7100,CONTROLLER://:1' })
  expect(nodes[1]?.arguments.join(' ')).toContain(
    '--listen SASL_SSL://localhost:7001 --listen SSL://0.0.0.0:7101 --quorum 1@localhost:8000,',
  )
})

it.each<[string, Setup]>([
  [
    'sets advertised.listeners for each node',
    { properties: 'advertised.listeners=PLAINTEXT://localhost:9092' },
  ],
  ['set by KAFKA_ADVERTISED_LISTENERS', { environment: { KAFKA_ADVERTISED_LISTENERS: 'PLAINTEXT://a:1' } }],
  ['sets node.id for each node', { overrides: { 'node.id': '2' } }],
  ['at least 3 apart', { properties: 'listeners=SSL://:9092,PLAINTEXT://:9093' }],
  ['holds the data of a single node', { files: formatted('./data') }],
])('refuses with "%s"', (cause, setup) => {
  expect(plan(3, setup).problems).toEqual([expect.stringContaining(cause)])
})

it('refuses another cluster size, but not the loss of a directory', () => {
  const clusterId =
    accepted({ overrides: { 'controller.quorum.voters': VOTERS } }).config.quorum.clusterId ?? ''
  const files = { ...formatted('./data/1', clusterId), ...formatted('./data/2', clusterId) }
  expect(plan(3, { files }).problems).toEqual([])
  for (const count of [2, 5])
    expect(plan(count, { files }).problems).toEqual([expect.stringContaining('start it with --nodes 3')])
})

it('keeps an existing cluster in ./data when a file names an empty directory', () => {
  const { nodes, warnings } = plan(2, {
    properties: 'log.dirs=/new',
    files: { ...formatted('./data/1'), ...formatted('./data/2') },
  })
  expect(nodes[0]?.arguments).toContain('./data/1')
  expect(warnings).toEqual([expect.stringContaining('instead of /new')])
})
