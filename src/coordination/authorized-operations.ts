/**
 * The authorized-operations bit sets of responses (KIP-430).
 *
 * Each set has every operation that its resource type supports, which is what a client may do without an
 * authorizer.
 */
const operation = {
  read: 3,
  write: 4,
  create: 5,
  delete: 6,
  alter: 7,
  describe: 8,
  clusterAction: 9,
  describeConfigs: 10,
  alterConfigs: 11,
  idempotentWrite: 12,
} as const

function bits(...operations: readonly number[]): number {
  return operations.reduce((set, bit) => set | (1 << bit), 0)
}

const { read, write, create, alter, describe, clusterAction, describeConfigs, alterConfigs } = operation

export const topicOperations = bits(
  read,
  write,
  create,
  operation.delete,
  alter,
  describe,
  describeConfigs,
  alterConfigs,
)

export const clusterOperations = bits(
  create,
  alter,
  describe,
  clusterAction,
  describeConfigs,
  alterConfigs,
  operation.idempotentWrite,
)

export const groupOperations = bits(read, operation.delete, describe, describeConfigs, alterConfigs)

/** The value to return when the client did not request authorized operations. */
export const authorizedOperationsOmitted = -2_147_483_648
