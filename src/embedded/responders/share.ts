export const shareResponders = {}
