import { describe, expect, it } from 'vitest'
import { accepted, refusal } from './support.ts'

describe('unsupported static configs', () => {
  it.each([
    ['create.topic.policy.class.name', 'com.example.Policy'],
    ['alter.config.policy.class.name', 'com.example.Policy'],
    ['remote.log.storage.manager.class.name', 'com.example.Storage'],
    ['max.connections.per.ip.overrides', '127.0.0.1:0'],
    ['listener.name.plaintext.max.connections', '5'],
    ['zookeeper.connect', 'zookeeper:2181'],
  ])('refuses %s', (name, value) => {
    expect(refusal({ overrides: { [name]: value } })).toContain(`${name} is not supported: `)
  })

  it.each([
    ['log.preallocate', 'true'],
    ['compression.lz4.level', '12'],
    ['replica.selector.class', 'com.example.Selector'],
  ])('warns about %s=%s', (name, value) => {
    expect(accepted({ overrides: { [name]: value } }).warnings).toEqual([expect.stringContaining(name)])
  })

  it('does not warn about the tuning in sample files', () => {
    const overrides = {
      'num.io.threads': '8',
      'socket.send.buffer.bytes': '1024',
      'transaction.abort.timed.out.transaction.cleanup.interval.ms': '1',
      'share.coordinator.threads': '1',
    }
    expect(accepted({ overrides })).toMatchObject({ warnings: [], irrelevant: Object.keys(overrides) })
  })
})

describe('security protocols', () => {
  const stores =
    'ssl.keystore.type=PEM\nssl.keystore.location=/k\nssl.truststore.type=PEM\nssl.truststore.location=/t'
  const node = (map: string, more = '') => ({
    properties: `listeners=EXTERNAL://:9092,CONTROLLER://:9093\ncontroller.quorum.voters=1@a:9093\nlistener.security.protocol.map=${map}\n${more}`,
  })

  it('ignores blanks in the map', () => {
    expect(accepted(node('EXTERNAL : PLAINTEXT , CONTROLLER : SSL', stores)).config.quorum.tls).not.toBeNull()
  })

  it.each([
    ['EXTERNAL : SSL', '', 'SSL needs a key and a certificate (listener EXTERNAL)'],
    ['EXTRENAL:SSL', '', 'no security protocol is defined for listener EXTERNAL'],
    ['EXTERNAL:PLAINTEXT,CONTROLER:SSL', '', 'no security protocol is defined for listener CONTROLLER'],
    ['"CONTROLLER:SSL,EXTERNAL:PLAINTEXT"', '', 'is not LISTENER:PROTOCOL'],
    ['CONTROLLER:SSL,EXTERNAL', 'process.roles=controller', 'is not LISTENER:PROTOCOL'],
    ['CONTROLLER:TLS', '', 'TLS is not one of'],
    ['CONTROLLER:SSL,CONTROLLER:PLAINTEXT', '', 'mapped to two protocols'],
    ['EXTERNAL:PLAINTEXT', stores, 'ssl.keystore.location is set, but no SSL listener uses it'],
    ['EXTERNAL:PLAINTEXT', 'ssl.client.auth=required', 'no SSL listener uses it'],
    [
      'EXTERNAL:PLAINTEXT,CONTROLLER:SSL',
      `${stores}\nlistener.name.external.ssl.keystore.location=/e`,
      'no SSL listener uses it',
    ],
    ['EXTERNAL:PLAINTEXT,CONTROLLER:SSL', `${stores}\nssl.provider=BCFIPS`, 'ssl.provider is not supported'],
  ])('refuses a downgrade with the map %s (%#)', (map, more, cause) => {
    expect(refusal(node(map, more))).toContain(cause)
  })

  it('only warns about an unmapped listener if the map secures none', () => {
    expect(accepted(node('PLAINTEXT:PLAINTEXT,SSL:SSL')).warnings).toEqual([
      expect.stringContaining('no entry for listener EXTERNAL'),
    ])
  })
})
