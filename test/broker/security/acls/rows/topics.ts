/** The APIs that describe and change topics and configs. */
import { alterConfigs } from '../../../../../src/protocol/messages/alter-configs.ts'
import { createPartitions } from '../../../../../src/protocol/messages/create-partitions.ts'
import { createTopics } from '../../../../../src/protocol/messages/create-topics.ts'
import { deleteTopics } from '../../../../../src/protocol/messages/delete-topics.ts'
import { describeConfigs } from '../../../../../src/protocol/messages/describe-configs.ts'
import { describeTopicPartitions } from '../../../../../src/protocol/messages/describe-topic-partitions.ts'
import { incrementalAlterConfigs } from '../../../../../src/protocol/messages/incremental-alter-configs.ts'
import { listConfigResources } from '../../../../../src/protocol/messages/list-config-resources.ts'
import { metadata } from '../../../../../src/protocol/messages/metadata.ts'
import { ZERO_UUID } from '../../../../../src/protocol/uuid.ts'
import {
  FRESH_PREFIX,
  GROUP,
  OTHER_TOPIC,
  onCluster,
  onGroup,
  onTopic,
  type Row,
  row,
  TOPIC,
} from '../row.ts'

const noFlags = (version: number) => ({
  allowAutoTopicCreation: version < 4,
  includeClusterAuthorizedOperations: false,
  includeTopicAuthorizedOperations: false,
})
const namesOf = ({ topics }: { readonly topics: readonly { readonly name: string | null }[] }) =>
  topics.map(({ name }) => name)
const newTopic = (name: string) => ({
  topics: [{ name, numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }],
  timeoutMs: 5_000,
  validateOnly: true,
})
const onFreshTopics = (operation: Parameters<typeof onTopic>[0], denied?: string) =>
  onTopic(operation, denied, FRESH_PREFIX)
const timeoutMs = 5_000

const configResources = [
  { title: 'of a topic', resourceType: 2, resourceName: TOPIC, on: onTopic },
  { title: 'of all brokers', resourceType: 4, resourceName: '', on: onCluster },
  { title: 'of client metrics', resourceType: 16, resourceName: 'matrix', on: onCluster },
  { title: 'of a group', resourceType: 32, resourceName: GROUP, on: onGroup },
]

export const topicRows: readonly Row[] = [
  row(metadata, {
    request: (version) => ({ ...noFlags(version), topics: [{ name: TOPIC }] }),
    needs: [onTopic('DESCRIBE')],
  }),
  row(metadata, {
    title: 'by id',
    since: 12,
    request: (version, { topicId }) => ({ ...noFlags(version), topics: [{ name: null, topicId }] }),
    shows: namesOf,
    needs: [onTopic('DESCRIBE')],
    allowed: `allowed ${TOPIC}`,
  }),
  row(metadata, {
    title: 'of a missing topic',
    since: 4,
    request: (version, { freshName }) => ({ ...noFlags(version), topics: [{ name: freshName() }] }),
    needs: [onFreshTopics('DESCRIBE')],
  }),
  row(metadata, {
    title: 'of all topics',
    request: (version) => ({ ...noFlags(version), topics: version === 0 ? [] : null }),
    shows: namesOf,
    needs: [onTopic('DESCRIBE', 'allowed')],
    allowed: `allowed ${TOPIC}`,
  }),
  row(metadata, {
    title: 'with auto-creation',
    since: 12,
    request: (version, { freshName }) => ({
      ...noFlags(version),
      allowAutoTopicCreation: true,
      topics: [{ name: freshName() }],
    }),
    needs: [onFreshTopics('DESCRIBE'), onFreshTopics('CREATE')],
  }),
  row(metadata, {
    title: 'with auto-creation by a cluster right',
    since: 12,
    request: (version, { freshName }) => ({
      ...noFlags(version),
      allowAutoTopicCreation: true,
      topics: [{ name: freshName() }],
    }),
    needs: [onFreshTopics('DESCRIBE'), onCluster('CREATE', 'TOPIC')],
  }),
  row(metadata, {
    title: 'with authorized operations',
    since: 8,
    until: 10,
    request: () => ({
      topics: [{ name: TOPIC }],
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: true,
      includeTopicAuthorizedOperations: true,
    }),
    shows: ({ topics, clusterAuthorizedOperations }) => [
      topics[0]?.topicAuthorizedOperations,
      clusterAuthorizedOperations,
    ],
    needs: [onTopic('WRITE', 'allowed 256,384'), onCluster('ALTER', 'allowed 272,256')],
    allowed: 'allowed 272,384',
    withoutRights: 'TOPIC -2147483648,0',
  }),
  row(describeTopicPartitions, {
    request: () => ({ topics: [{ name: TOPIC }] }),
    needs: [onTopic('DESCRIBE')],
  }),
  row(describeTopicPartitions, {
    title: 'of all topics',
    request: () => ({ topics: [] }),
    shows: ({ topics }) =>
      topics.flatMap(({ name, topicAuthorizedOperations }) => [name, topicAuthorizedOperations]),
    needs: [onTopic('DESCRIBE', 'allowed')],
    allowed: `allowed ${TOPIC},256`,
  }),
  row(createTopics, {
    until: 4,
    request: (_version, { freshName }) => newTopic(freshName()),
    needs: [onFreshTopics('CREATE')],
  }),
  row(createTopics, {
    title: 'by a cluster right',
    until: 4,
    request: (_version, { freshName }) => newTopic(freshName()),
    needs: [onCluster('CREATE', 'TOPIC')],
  }),
  row(createTopics, {
    title: 'with configs in the response',
    since: 5,
    request: (_version, { freshName }) => newTopic(freshName()),
    shows: ({ topics: [topic] }) => [
      topic?.errorCode,
      topic?.numPartitions,
      (topic?.configs?.length ?? 0) > 0,
    ],
    needs: [
      onFreshTopics('CREATE', 'TOPIC 29,-1,false'),
      onFreshTopics('DESCRIBE_CONFIGS', 'TOPIC 0,-1,false'),
    ],
    allowed: 'allowed 0,1,true',
  }),
  ...[onFreshTopics('DELETE'), onCluster('DELETE', 'TOPIC')].map((need) =>
    row(deleteTopics, {
      title: `by a right on the ${need.resourceType}`,
      async request(version, { admin, freshName }) {
        const name = freshName()
        await admin.createTopic(name)
        return version < 6
          ? { topicNames: [name], timeoutMs }
          : { topics: [{ name, topicId: ZERO_UUID }], timeoutMs }
      },
      needs: [need],
    }),
  ),
  row(deleteTopics, {
    title: 'of a missing topic',
    until: 5,
    request: (_version, { freshName }) => ({ topicNames: [freshName()], timeoutMs }),
    needs: [onFreshTopics('DESCRIBE')],
  }),
  row(deleteTopics, {
    title: 'by id',
    since: 6,
    request: async (_version, { admin, freshName }) => ({
      topics: [{ name: null, topicId: await admin.createTopic(freshName()) }],
      timeoutMs,
    }),
    shows: ({ responses }) => (responses[0]?.name === null ? 'unnamed' : 'named'),
    needs: [onFreshTopics('DELETE', 'TOPIC named')],
    allowed: 'allowed named',
    withoutRights: 'TOPIC unnamed',
  }),
  row(createPartitions, {
    request: () => ({
      topics: [{ name: TOPIC, count: 2, assignments: null }],
      timeoutMs,
      validateOnly: true,
    }),
    needs: [onTopic('ALTER')],
  }),
  ...configResources.flatMap(({ title, on, ...resource }) => [
    row(describeConfigs, {
      title,
      request: () => ({ resources: [{ ...resource, configurationKeys: null }] }),
      needs: [on('DESCRIBE_CONFIGS')],
    }),
    row(alterConfigs, {
      title,
      request: () => ({ resources: [{ ...resource, configs: [] }], validateOnly: true }),
      needs: [on('ALTER_CONFIGS')],
    }),
    row(incrementalAlterConfigs, {
      title,
      request: () => ({ resources: [{ ...resource, configs: [] }], validateOnly: true }),
      needs: [on('ALTER_CONFIGS')],
    }),
  ]),
  row(describeConfigs, {
    title: 'with a second topic',
    request: () => ({
      resources: [OTHER_TOPIC, TOPIC].map((resourceName) => ({
        resourceType: 2,
        resourceName,
        configurationKeys: null,
      })),
    }),
    shows: ({ results }) => results.map(({ errorCode }) => errorCode),
    needs: [onTopic('DESCRIBE_CONFIGS', 'TOPIC 29,29')],
    allowed: 'TOPIC 0,29',
  }),
  row(listConfigResources, {
    request: () => ({ resourceTypes: [] }),
    needs: [onCluster('DESCRIBE_CONFIGS')],
  }),
]
