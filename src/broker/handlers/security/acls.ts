/** CreateAcls, DeleteAcls and DescribeAcls. */
import type { ControllerCommand } from '../../controller/command.ts'
import type { Handler } from '../common/handler.ts'

export const aclCommands: readonly ControllerCommand[] = []
export const aclHandlers: readonly Handler[] = []
