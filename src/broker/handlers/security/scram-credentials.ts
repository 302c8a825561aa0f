/** AlterUserScramCredentials and DescribeUserScramCredentials. */
import type { ControllerCommand } from '../../controller/command.ts'
import type { Handler } from '../common/handler.ts'

export const scramCommands: readonly ControllerCommand[] = []
export const scramHandlers: readonly Handler[] = []
