import { expect, it } from 'vitest'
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
