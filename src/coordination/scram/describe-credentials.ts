/** DescribeUserScramCredentials (KIP-554): the mechanisms and iteration counts of users, and never a salt or a key. */
import { errorCode } from '../../protocol/errors.ts'
import type {
  DescribeUserScramCredentialsRequest,
  DescribeUserScramCredentialsResponseInput,
} from '../../protocol/messages/describe-user-scram-credentials.ts'
import { scramMechanisms } from '../../protocol/scram-mechanisms.ts'
import type { MetadataImage } from '../metadata/image/image.ts'
import type { Problem } from '../problem.ts'
import { allCredentials, credentialOf } from './credentials.ts'

type Response = DescribeUserScramCredentialsResponseInput

/** A request that names no users describes all of them. */
export function describeScramCredentials(
  image: MetadataImage,
  { users }: DescribeUserScramCredentialsRequest,
): Response {
  const names = users?.length
    ? users.map(({ name }) => name)
    : [...new Set(allCredentials(image).map(({ name }) => name))].sort()
  const results = [...Map.groupBy(names, (name) => name)].map(([user, { length }]) => {
    if (length > 1)
      return failed(
        user,
        errorCode.DUPLICATE_RESOURCE,
        'Cannot describe SCRAM credentials for the same user twice in a single request',
      )
    const credentialInfos = scramMechanisms
      .flatMap((mechanism) => credentialOf(image, user, mechanism) ?? [])
      .map(({ mechanism, iterations }) => ({ mechanism, iterations }))
    if (credentialInfos.length === 0)
      return failed(
        user,
        errorCode.RESOURCE_NOT_FOUND,
        'Attempt to describe a user credential that does not exist',
      )
    return { user, errorCode: errorCode.NONE, errorMessage: '', credentialInfos }
  })
  return { throttleTimeMs: 0, errorCode: errorCode.NONE, errorMessage: '', results }
}

export function describeScramError(
  { users }: DescribeUserScramCredentialsRequest,
  problem: Problem,
): Response {
  const results = (users ?? []).map(({ name }) => ({ user: name, ...problem, credentialInfos: [] }))
  return { throttleTimeMs: 0, ...problem, results }
}

function failed(user: string, code: number, message: string): Response['results'][number] {
  return { user, errorCode: code, errorMessage: `${message}: ${user}`, credentialInfos: [] }
}
