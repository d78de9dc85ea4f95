// The names by which hosts and the command find topics.

/** Where the port for clients serves topics. */
export const TOPICS_PATH = '/topics'

/** The name of the log, with which the names of its consensus groups begin. */
export const LOG_NAME = 'log'

/** The group that lists the topics of fixed placement until they migrate to the shard map. */
export const CATALOG_GROUP: string = `${LOG_NAME}-topics`
