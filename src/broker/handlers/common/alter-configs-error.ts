/** Builds an AlterConfigs or IncrementalAlterConfigs response with the same error for every resource. */
import type {
  AlterConfigsRequest,
  AlterConfigsResponseInput,
} from '../../../protocol/messages/alter-configs.ts'

type Resource = Pick<AlterConfigsRequest['resources'][number], 'resourceType' | 'resourceName'>

export function alterConfigsErrorResponse(
  { resources }: { readonly resources: readonly Resource[] },
  errorCode: number,
  errorMessage: string,
): AlterConfigsResponseInput {
  return {
    throttleTimeMs: 0,
    responses: resources.map(({ resourceType, resourceName }) => ({
      errorCode,
      errorMessage,
      resourceType,
      resourceName,
    })),
  }
}
