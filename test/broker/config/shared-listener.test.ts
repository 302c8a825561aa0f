import { expect, it } from 'vitest'
import { planHost } from '../../../src/broker/config/hosts/host-plan.ts'
import { loadConfig } from '../../../src/broker/config/load-config.ts'

function load(configs: Record<string, string>) {
  const overrides = Object.entries({
    listeners: 'PLAINTEXT://127.0.0.1:9092,SHARED://127.0.0.1:9095',
    'advertised.listeners': 'SHARED://kafka.example.com:9092',
    'shared.listener.name': 'shared',
    ...configs,
  })
  return loadConfig({ files: [], environment: {}, overrides })
}

const SASL = { listeners: 'SASL_PLAINTEXT://127.0.0.1:9092,SHARED://127.0.0.1:9095' }

it('takes the shared address from the advertised one', () => {
  expect(load({})).toMatchObject({
    config: { sharedListener: { name: 'SHARED', host: 'kafka.example.com', port: 9092 } },
  })
})

it.each([
  ['there is no listener OTHER', { 'shared.listener.name': 'other' }],
  ['cannot replicate through a shared address', { 'inter.broker.listener.name': 'SHARED' }],
  ["add the balancer's address", { 'advertised.listeners': 'PLAINTEXT://127.0.0.1:9092' }],
  ['give SHARED its protocol', SASL],
])('refuses a config with: %s', (problem, configs) => {
  expect(load(configs).problems).toContainEqual(expect.stringContaining(problem))
})

it('accepts a plaintext listener beside secured ones if the map says so', () => {
  const { problems = [] } = load({ ...SASL, 'listener.security.protocol.map': 'SHARED:PLAINTEXT' })
  expect(problems.filter((problem) => problem.startsWith('shared.listener.name'))).toEqual([])
})

const loadWith = (configs: Record<string, string>) =>
  loadConfig({
    files: [],
    environment: {},
    overrides: Object.entries({ 'shared.address': 'kafka.example.com:9092', ...configs }),
  })

it.each([
  ['10.0.0.1:9092', 9095],
  ['PLAINTEXT://10.0.0.1:9092,SHARED://10.0.0.1:7000', 7000],
])('adds the listener of shared.address beside %s', (listeners, port) => {
  expect(loadWith({ listeners }).config).toMatchObject({
    listeners: [
      { name: 'PLAINTEXT', port: 9092 },
      { name: 'SHARED', host: '10.0.0.1', port },
    ],
    sharedListener: { name: 'SHARED', host: 'kafka.example.com', port: 9092 },
  })
})

it.each(['kafka.example.com', ':9092', '0.0.0.0:9092', 'a:0', 'SSL://a:9092'])(
  'refuses the shared address %s',
  (address) => {
    expect(loadWith({ 'shared.address': address }).problems).toEqual([
      expect.stringContaining('is not the HOST:PORT that clients dial'),
    ])
  },
)

it('adds no plaintext listener to a secured node', () => {
  expect(loadWith({ listeners: 'SASL_PLAINTEXT://10.0.0.1:9092' }).problems).toContainEqual(
    expect.stringContaining('give SHARED its protocol'),
  )
})

it("gives a host's further brokers the same shared address", () => {
  const { brokers } = planHost(loadWith({ listeners: '10.0.0.1:9092' }).config, 2, null)
  expect(brokers[1].configs).toContainEqual(['advertised.listeners', 'SHARED://kafka.example.com:9092'])
})
