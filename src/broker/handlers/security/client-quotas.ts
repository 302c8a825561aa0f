/** AlterClientQuotas and DescribeClientQuotas. */
import type { ControllerCommand } from '../../controller/command.ts'
import type { Handler } from '../common/handler.ts'

export const quotaCommands: readonly ControllerCommand[] = []
export const quotaHandlers: readonly Handler[] = []
