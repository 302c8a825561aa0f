import { expect, it } from 'vitest'
import { quorumExposureWarning } from '../../../src/broker/config/quorum-exposure.ts'
import { brokerGreeting } from '../../../src/launch/greeting.ts'
import { accepted, refusal } from './support.ts'

const VOTERS = 'controller.quorum.voters=1@a:9192,2@b:9192\n'
const SASL = 'listeners=SASL_PLAINTEXT://:9092\n'
const STORES = 'ssl.keystore.location=/k\nssl.truststore.location=/t\n'
const TLS = `${STORES}listener.security.protocol.map=CONTROLLER:SSL\n`

it.each([
  [VOTERS + SASL, 'Map CONTROLLER to SSL'],
  [
    `${VOTERS}authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer`,
    'Map CONTROLLER to SSL',
  ],
  [
    `${VOTERS + STORES}listeners=SSL://:9092\nlistener.name.ssl.ssl.client.auth=required`,
    'Map CONTROLLER to SSL',
  ],
  [`${VOTERS + TLS}controller.quorum.tls.mode=prefer`, 'remove controller.quorum.tls.mode=prefer'],
])('warns of an open quorum port (%#)', (properties, remedy) => {
  const { config } = accepted({ properties })
  expect(brokerGreeting(config, config.listeners)).toMatch(
    new RegExp(`^WARNING: The quorum listener a:9192 does not authenticate its peers.*${remedy}`, 'm'),
  )
})

it.each([VOTERS, SASL, VOTERS + SASL + TLS, `${SASL}controller.quorum.voters=1@127.0.0.1:1,2@127.0.0.1:2`])(
  'does not warn without client security, a quorum port, plaintext or remote access (%#)',
  (properties) => {
    expect(quorumExposureWarning(accepted({ properties }).config)).toBeNull()
  },
)

it.each([
  [`${VOTERS}controller.quorum.tls.mode=require`, 'the controller listener uses PLAINTEXT'],
  [`${VOTERS + TLS}controller.quorum.tls.mode=off`, '"off" is not one of allow, prefer, require'],
])('refuses a TLS mode that would not apply (%#)', (properties, problem) => {
  expect(refusal({ properties })).toContain(problem)
})
