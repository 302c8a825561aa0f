/** Admin calls on one item, for setting up tests. They do not wait for the metadata to show the change. */

import { ONCE } from '../../src/client/admin/batch.ts'
import { alterReassignments } from '../../src/client/admin/cluster/cluster.ts'
import { describeConfigs } from '../../src/client/admin/configs.ts'
import { deleteGroups } from '../../src/client/admin/groups/groups.ts'
import { deleteRecords } from '../../src/client/admin/offsets.ts'
import { createBindings } from '../../src/client/admin/security/acls.ts'
import { createPartitions, createTopics, deleteTopics } from '../../src/client/admin/topics.ts'

export async function createTopic(cluster, topic, validateOnly = false) {
  const [{ partitions, replicationFactor }] = await createTopics(cluster, [topic], { ...ONCE, validateOnly })
  return { partitions, replicationFactor }
}

export const deleteTopic = (cluster, name) => deleteTopics(cluster, [name], ONCE)

export const addPartitions = (cluster, topic, count) => createPartitions(cluster, [{ topic, count }], ONCE)

export async function deleteRecordsBefore(cluster, topic, partition, offset) {
  return (await deleteRecords(cluster, [{ topic, partition, offset }]))[0].offset
}

export const reassign = (cluster, moves, ignoreDeleted = false, isComputed = false) =>
  alterReassignments(cluster, moves, { ...ONCE, ignoreDeleted, isComputed })

export const deleteGroup = (cluster, groupId) => deleteGroups(cluster, [groupId])

export const addAcls = (cluster, acls) => createBindings(cluster, acls, (acl) => acl, ONCE)

export async function readConfigs(cluster, type, name) {
  const [{ configs }] = await describeConfigs(cluster, [{ type, name }], ONCE)
  return Object.entries(configs).map(([key, { sensitive: _, ...entry }]) => ({ name: key, ...entry }))
}
