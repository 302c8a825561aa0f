/** Cases that the recorded exchanges do not cover: missing leaders, listeners, cursors and broker configs. */
import { describe, expect, it } from 'vitest'
import { clusterOperations, topicOperations } from '../../../../src/coordination/authorized-operations.ts'
import { decideFenceBroker } from '../../../../src/coordination/metadata/decide/fence-broker.ts'
import { describeCluster } from '../../../../src/coordination/metadata/describe/describe-cluster.ts'
import { describeConfigs } from '../../../../src/coordination/metadata/describe/describe-configs.ts'
import {
  describeMetadata,
  type MetadataView,
} from '../../../../src/coordination/metadata/describe/describe-metadata.ts'
import { describeTopicPartitions } from '../../../../src/coordination/metadata/describe/describe-topic-partitions.ts'
import { listConfigResources } from '../../../../src/coordination/metadata/describe/list-config-resources.ts'
import type { MetadataImage } from '../../../../src/coordination/metadata/image/image.ts'
import { topicByName } from '../../../../src/coordination/metadata/image/image.ts'
import { encodeToBuffer } from '../../../../src/protocol/codec/compile.ts'
import { metadata as metadataApi } from '../../../../src/protocol/messages/metadata.ts'
import { applied, CLUSTER_ID, cluster, node, uuid, withTopic } from '../support.ts'

const view: MetadataView = {
  nodeId: 1,
  listenerName: 'PLAINTEXT',
  dialled: null,
  clusterId: CLUSTER_ID,
  controllerId: 1,
  mayDescribe: (topic: string) => topic !== 'secret',
  topicOperations: () => topicOperations,
  clusterOperations,
}

const requested = {
  allowAutoTopicCreation: false,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
}

function metadata(
  image: MetadataImage,
  topics: { name: string | null; topicId: string }[] | null,
  on = view,
) {
  return describeMetadata(image, { ...requested, topics }, 13, on)
}

function named(...names: (string | null)[]) {
  return names.map((name) => ({ name, topicId: uuid(0) }))
}

describe('Metadata', () => {
  it('encodes a remembered topic like a new one, in every version, until a broker changes', () => {
    const before = withTopic(cluster(null, null), 't', { assignments: Array(20).fill([1, 2]) })
    const fenced = { ...before, brokers: before.brokers.without(2) }
    const otherListener = { ...view, listenerName: 'SSL' }
    for (const [image, on, errorCode, offlineReplicas] of [
      [before, view, 0, []],
      [before, view, 0, []],
      [before, otherListener, 72, []],
      [fenced, view, 0, [2]],
    ] as const) {
      const response = metadata(image, null, on)
      expect(response.topics[0].partitions[19]).toMatchObject({ errorCode, offlineReplicas })
      for (const version of [7, 13, 7, 13])
        expect(encodeToBuffer(metadataApi.response, version, response)).toEqual(
          encodeToBuffer(metadataApi.response, version, structuredClone(response)),
        )
    }
  })

  it('returns LEADER_NOT_AVAILABLE for a leaderless partition, and lists offline replicas', () => {
    const image = withTopic(cluster(null, null), 't', {
      assignments: [
        [1, 2],
        [1, 2],
      ],
    })
    const one = applied(image, decideFenceBroker(image, { brokerId: 2, brokerEpoch: 2n }, node).records)
    expect(metadata(one, named('t')).topics[0]?.partitions[0]).toMatchObject({
      errorCode: 0,
      leaderId: 1,
      offlineReplicas: [2],
    })
    const none = applied(one, decideFenceBroker(one, { brokerId: 1, brokerEpoch: 1n }, node).records)
    const body = metadata(none, named('t'))
    expect(body.brokers).toEqual([])
    expect(body.topics[0]).toMatchObject({ errorCode: 0, partitions: [{ errorCode: 5, leaderId: -1 }, {}] })
  })

  it('advertises the same listener of other brokers, or returns LISTENER_NOT_FOUND', () => {
    const image = withTopic(cluster(null), 't')
    const elsewhere = { ...view, listenerName: 'SSL' }
    expect(metadata(image, null, elsewhere)).toMatchObject({
      brokers: [],
      topics: [{ partitions: [{ errorCode: 72, leaderId: -1 }] }],
    })
    const dialled = { ...elsewhere, dialled: { host: 'seen', port: 5 } }
    expect(metadata(image, null, dialled).brokers).toEqual([{ nodeId: 1, host: 'seen', port: 5, rack: null }])
  })

  it('hides topics that the client may not describe', () => {
    const image = withTopic(withTopic(cluster(null), 'open'), 'secret')
    expect(metadata(image, null).topics.map(({ name }) => name)).toEqual(['open'])
    const byId = [{ name: null, topicId: topicByName(image, 'secret')?.id ?? '' }]
    expect(metadata(image, named('secret')).topics[0]?.errorCode).toBe(29)
    expect(metadata(image, byId).topics[0]).toMatchObject({ errorCode: 29, name: null })
  })

  it('returns no topics for an empty list, except in version 0', () => {
    const image = withTopic(cluster(null), 't')
    expect(metadata(image, []).topics).toEqual([])
    expect(describeMetadata(image, { ...requested, topics: [] }, 0, view).topics).toHaveLength(1)
  })

  it('includes authorized operations on request, also for a topic that does not exist', () => {
    const image = withTopic(cluster(null), 't')
    const request = {
      topics: named('t', 'absent'),
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: true,
      includeTopicAuthorizedOperations: true,
    }
    const body = describeMetadata(image, request, 8, view)
    expect(body.clusterAuthorizedOperations).toBe(8096)
    expect(body.topics.map((topic) => topic.topicAuthorizedOperations)).toEqual([3576, 3576])
  })
})

describe('DescribeTopicPartitions', () => {
  const image = withTopic(withTopic(withTopic(cluster(null), 'a'), 'plain', { partitions: 5 }), 'z')

  function page(
    names: string[],
    limit: number,
    cursor: { topicName: string; partitionIndex: number } | null = null,
  ) {
    const topics = names.map((name) => ({ name }))
    const body = describeTopicPartitions(image, { topics, responsePartitionLimit: limit, cursor }, view)
    const shown = body.topics.map(
      ({ name, errorCode, partitions }) =>
        `${name}:${errorCode === 0 ? partitions.map(({ partitionIndex }) => partitionIndex) : `e${errorCode}`}`,
    )
    return [shown.join(' '), body.nextCursor]
  }

  it('pages through all topics in name order', () => {
    expect(page([], 3)).toEqual(['a:0 plain:0,1', { topicName: 'plain', partitionIndex: 2 }])
    expect(page([], 3, { topicName: 'plain', partitionIndex: 2 })).toEqual([
      'plain:2,3,4',
      { topicName: 'z', partitionIndex: 0 },
    ])
    expect(page([], 3, { topicName: 'z', partitionIndex: 0 })).toEqual(['z:0', null])
  })

  it('continues after a deleted cursor topic, and always makes progress', () => {
    expect(page([], 2, { topicName: 'gone', partitionIndex: 2 })[0]).toBe('plain:0,1')
    expect(page(['plain'], 0)).toEqual(['plain:0', { topicName: 'plain', partitionIndex: 1 }])
  })

  it('lists failed topics in name order with the others', () => {
    expect(page(['plain', 'zz', 'bad name!', 'c1'], 2)).toEqual([
      'bad name!:e17 c1:e3 plain:0,1',
      { topicName: 'plain', partitionIndex: 2 },
    ])
  })

  it('rejects an invalid cursor', () => {
    expect(page(['plain'], 2, { topicName: 'plain', partitionIndex: -1 })).toEqual(['plain:e42', null])
    expect(page(['plain'], 2, { topicName: 'zzz', partitionIndex: 0 })).toEqual(['plain:e42', null])
  })
})

describe('DescribeCluster', () => {
  it('supports only the broker endpoint type', () => {
    const send = (endpointType: number) =>
      describeCluster(
        cluster(null),
        { endpointType, includeClusterAuthorizedOperations: false, includeFencedBrokers: false },
        view,
      )
    expect([send(2).errorCode, send(9).errorCode, send(9).errorMessage]).toEqual([
      114,
      115,
      'Unsupported endpoint type 9',
    ])
  })

  it('lists fenced brokers on request', () => {
    const image = cluster(null, null)
    const fenced = applied(image, decideFenceBroker(image, { brokerId: 2, brokerEpoch: 2n }, node).records)
    const request = { endpointType: 1, includeClusterAuthorizedOperations: false }
    const ids = (includeFencedBrokers: boolean) =>
      describeCluster(fenced, { ...request, includeFencedBrokers }, view).brokers.map(
        ({ brokerId }) => brokerId,
      )
    expect([ids(false), ids(true)]).toEqual([[1], [1, 2]])
  })
})

describe('ListConfigResources', () => {
  it('rejects an unsupported resource type', () => {
    expect(listConfigResources(cluster(null), { resourceTypes: [2, 99] }, 1).errorCode).toBe(35)
  })
})

describe('DescribeConfigs of brokers', () => {
  const statics = new Map([
    ['node.id', '1'],
    ['ssl.key.password', 'hush'],
    ['my.plugin.secret', 'hush'],
    ['log.retention.hours', '2'],
  ])
  const node = { nodeId: 1, statics, loggers: new Map([['root', 'INFO']]) }

  function rows(type: number, resourceName: string, keys: string[] | null, image = cluster(null)) {
    const request = {
      resources: [{ resourceType: type, resourceName, configurationKeys: keys }],
      includeSynonyms: true,
      includeDocumentation: false,
    }
    return describeConfigs(image, request, node).results[0]
  }

  it('describes a duplicate resource once', () => {
    const [broker, topic] = [
      { resourceType: 4, resourceName: '1', configurationKeys: null },
      { resourceType: 2, resourceName: '1', configurationKeys: null },
    ]
    const request = { resources: [broker, topic, broker, broker], includeSynonyms: true }
    const { results } = describeConfigs(cluster(null), { ...request, includeDocumentation: false }, node)
    expect(results.map(({ resourceType }) => resourceType)).toEqual([4, 2])
  })

  it('merges the keys of duplicate resources', () => {
    const requested = (...pieces: Array<string[] | null>) => {
      const resources = pieces.map((keys) => ({
        resourceType: 4,
        resourceName: '1',
        configurationKeys: keys,
      }))
      const request = { resources, includeSynonyms: false, includeDocumentation: false }
      return describeConfigs(cluster(null), request, node).results.map(({ configs }) =>
        configs.map(({ name }) => name),
      )
    }
    expect(requested(['node.id'], ['log.dirs', 'node.id'])).toEqual([['node.id', 'log.dirs']])
    expect(requested(['node.id'], null, ['log.dirs'])).toEqual(requested(null))
  })

  it('hides the values of sensitive and unknown configs', () => {
    const configs = rows(4, '1', ['ssl.key.password', 'my.plugin.secret', 'node.id', 'no.such'])?.configs
    expect(
      configs?.map(({ name, value, isSensitive, readOnly, configSource }) => [
        name,
        value,
        isSensitive,
        readOnly,
        configSource,
      ]),
    ).toEqual([
      ['ssl.key.password', null, true, false, 4],
      ['my.plugin.secret', null, true, true, 4],
      ['node.id', '1', false, true, 4],
    ])
    expect(JSON.stringify(rows(4, '1', null))).not.toContain('hush')
  })

  it('lists configs in order, including internal and quota configs once they are set', () => {
    const names = rows(4, '1', null)?.configs.map(({ name }) => name) ?? []
    expect(names).toEqual([...names].sort())
    expect(names.length).toBeGreaterThan(340)
    expect(names).not.toContain('unstable.api.versions.enable')
    expect(names).not.toContain('leader.replication.throttled.rate')
    const value = {
      resourceType: 4,
      resourceName: '1',
      name: 'leader.replication.throttled.rate',
      value: '9',
    }
    const set = applied(cluster(null), [{ type: 'ConfigRecord', value }])
    expect(rows(4, '1', ['leader.replication.throttled.rate'], set)?.configs[0]).toMatchObject({
      value: '9',
      configSource: 2,
      readOnly: false,
      // It has no default synonym, because unset means no quota.
      synonyms: [{ name: 'leader.replication.throttled.rate', value: '9', source: 2 }],
    })
  })

  it('lists only the dynamic cluster defaults for the empty broker name', () => {
    const value = { resourceType: 4, resourceName: '', name: 'num.io.threads', value: '7' }
    const set = applied(cluster(null), [{ type: 'ConfigRecord', value }])
    expect(rows(4, '', null, set)?.configs).toMatchObject([
      { name: 'min.insync.replicas', value: '1', configSource: 3, synonyms: [{ source: 3 }] },
      { name: 'num.io.threads', value: '7', configSource: 3, synonyms: [{ source: 3 }] },
    ])
  })

  it.each([
    [4, '2', 42, 'Unexpected broker id, expected 1 or empty string, but received 2'],
    [4, 'abc', 42, 'Broker id must be an integer, but it is: abc'],
    [2, '', 17, 'Topic name is invalid: the empty string is not allowed'],
    [2, 'absent', 3, 'This server does not host this topic-partition.'],
    [32, '', 42, 'Group name must not be empty'],
    [16, '', 42, 'Client metrics subscription name must not be empty'],
    [8, '2', 42, 'Unexpected broker id, expected 1 but received 2'],
    [0, 'x', 42, 'Unsupported resource type: 0'],
  ])('matches Kafka for type %i, name "%s"', (type, name, errorCode, errorMessage) => {
    expect(rows(type, name, null)).toMatchObject({ errorCode, errorMessage, configs: [] })
  })

  it("lists the broker's loggers", () => {
    expect(rows(8, '1', null)?.configs).toMatchObject([{ name: 'root', value: 'INFO', configSource: 6 }])
  })
})
