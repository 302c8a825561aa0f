import { describe, expect, it } from 'vitest'
import { tlsSettings } from '../../../src/broker/config/tls-settings.ts'
import type { SecurityProtocol } from '../../../src/security/security-protocol.ts'
import { accepted, refusal } from './support.ts'

type Configs = Record<string, string>

const FILES = {
  'ssl.keystore.type': 'PEM',
  'ssl.keystore.location': '/etc/node.pem',
  'ssl.truststore.type': 'PEM',
  'ssl.truststore.location': '/etc/authority.pem',
}

function parsed(configs: Configs, protocol: SecurityProtocol = 'SSL') {
  const outcome = tlsSettings(new Map(Object.entries(configs)), 'EXTERNAL', protocol)
  if (!outcome.ok) throw new Error(outcome.message)
  return outcome.value
}

describe("a listener's TLS configs", () => {
  it("accept inline PEM, and prefer the listener's configs", () => {
    const settings = parsed({
      'ssl.keystore.type': 'PEM',
      'ssl.keystore.key': 'KEY',
      'ssl.keystore.certificate.chain': 'CHAIN',
      'listener.name.external.ssl.keystore.certificate.chain': 'OWN CHAIN',
      'listener.name.other.ssl.key.password': 'other',
      'ssl.key.password': 'secret',
      'ssl.truststore.location': '/trust.jks',
      'ssl.truststore.password': 'changeit',
      'ssl.endpoint.identification.algorithm': '',
    })
    expect(settings).toMatchObject({
      keyStore: { text: 'KEY\nOWN CHAIN' },
      keyPassword: 'secret',
      trustStore: { file: '/trust.jks', password: 'changeit' },
      clientAuth: 'none',
      verifiesHostName: false,
    })
  })

  it('apply ssl.client.auth to SASL_SSL only with the prefix', () => {
    const shared = { ...FILES, 'ssl.client.auth': 'required' }
    expect(parsed(shared).clientAuth).toBe('required')
    expect(parsed(shared, 'SASL_SSL').clientAuth).toBe('none')
    const own = { ...FILES, 'listener.name.external.ssl.client.auth': 'requested' }
    expect(parsed(own, 'SASL_SSL').clientAuth).toBe('requested')
  })

  it.each<[string, string, Configs]>([
    ['TLSv1.2,TLSv1.1,TLSv1', '', { minVersion: 'TLSv1.2', maxVersion: 'TLSv1.2' }],
    [
      '',
      'TLS_AES_256_GCM_SHA384',
      { minVersion: 'TLSv1.3', maxVersion: 'TLSv1.3', ciphers: 'TLS_AES_256_GCM_SHA384' },
    ],
    [
      '',
      'TLS_ECDHE_RSA_WITH_AES_128_CBC_SHA256, TLS_ECDHE_ECDSA_WITH_CHACHA20_POLY1305_SHA256, TLS_RSA_WITH_AES_256_GCM_SHA384, TLS_DHE_DSS_WITH_AES_128_CBC_SHA',
      {
        minVersion: 'TLSv1.2',
        maxVersion: 'TLSv1.2',
        ciphers: 'ECDHE-RSA-AES128-SHA256:ECDHE-ECDSA-CHACHA20-POLY1305:AES256-GCM-SHA384',
      },
    ],
  ])('translate the protocols "%s" and suites "%s"', (protocols, suites, expected) => {
    const configs = { ...FILES, 'ssl.enabled.protocols': protocols, 'ssl.cipher.suites': suites }
    expect(parsed(configs).protocols).toEqual(expected)
  })

  it.each<[string, Configs]>([
    ['PKCS11 stores are not supported', { ...FILES, 'ssl.keystore.type': 'PKCS11' }],
    ['cannot be combined with ssl.keystore.key', { ...FILES, 'ssl.keystore.key': 'KEY' }],
    ['a PEM store has no password', { ...FILES, 'ssl.keystore.password': 'x' }],
    ['SSL needs a key and a certificate', {}],
    ['ssl.keystore.key: required', { 'ssl.keystore.certificate.chain': 'C' }],
    ['ssl.keystore.certificate.chain: required', { 'ssl.keystore.key': 'K' }],
    ['requires a trust store', { 'ssl.keystore.location': '/k', 'ssl.client.auth': 'requested' }],
    ['"yes" is not one of', { ...FILES, 'ssl.client.auth': 'yes' }],
    ['TLSv1.1 is not supported', { ...FILES, 'ssl.enabled.protocols': 'TLSv1.1' }],
    ["ALL is unknown; use Java's names", { ...FILES, 'ssl.cipher.suites': 'ALL' }],
    [
      'none of the suites is available with TLSv1.2',
      { ...FILES, 'ssl.enabled.protocols': 'TLSv1.2', 'ssl.cipher.suites': 'TLS_AES_128_GCM_SHA256' },
    ],
  ])('are refused: %s', (problem, configs) => {
    expect(() => parsed(configs)).toThrow(problem)
  })
})

describe('the inter-broker listener', () => {
  const listeners = 'PLAINTEXT://:9092,SSL://:9093'

  it.each<[string, Configs]>([
    ['PLAINTEXT', { listeners }],
    ['SSL', { listeners, 'security.inter.broker.protocol': 'SSL' }],
    ['SSL', { listeners: 'SSL://:9093' }],
  ])('is %s with %o', (name, configs) => {
    const { config } = accepted({ overrides: { ...FILES, ...configs } })
    expect(config.interBrokerListener).toBe(name)
    expect(config.securityProtocols.get('SSL')).toBe('SSL')
  })

  it.each<[string, Configs]>([
    ['there is no listener named SASL_SSL', { 'security.inter.broker.protocol': 'SASL_SSL' }],
    [
      'the inter-broker listener PLAINTEXT uses PLAINTEXT',
      { 'security.inter.broker.protocol': 'SSL', 'inter.broker.listener.name': 'PLAINTEXT' },
    ],
  ])('is refused: %s', (problem, configs) => {
    expect(refusal({ overrides: { ...FILES, listeners, ...configs } })).toContain(problem)
  })
})

describe('the quorum over SSL', () => {
  const voters = { 'controller.quorum.voters': '1@a:9192,2@b:9192' }
  const quorum = { ...voters, 'listener.security.protocol.map': 'CONTROLLER:SSL,PLAINTEXT:PLAINTEXT' }

  it("follows the listener's protocol, and is mutual whatever clients must do", () => {
    const { config, warnings } = accepted({ overrides: { ...quorum, ...FILES, 'ssl.client.auth': 'none' } })
    expect(config.quorum.tls).toMatchObject({ keyStore: { file: '/etc/node.pem' }, clientAuth: 'required' })
    expect(warnings).toEqual([])
    expect(accepted({ overrides: voters }).config.quorum.tls).toBeNull()
  })

  it.each<[string, Configs]>([
    ['ssl.keystore.location: SSL needs a key', quorum],
    ['requires a trust store', { ...quorum, 'ssl.keystore.location': '/n' }],
    [
      'TLS in the quorum is mutual, so it must be required, not none',
      { ...quorum, ...FILES, 'listener.name.controller.ssl.client.auth': 'none' },
    ],
    [
      'CONTROLLER uses SASL_SSL, but the quorum supports only PLAINTEXT and SSL; map it to SSL',
      { ...quorum, 'listener.security.protocol.map': 'CONTROLLER:SASL_SSL' },
    ],
  ])('is refused: %s', (problem, overrides) => {
    expect(refusal({ overrides })).toContain(problem)
  })
})
