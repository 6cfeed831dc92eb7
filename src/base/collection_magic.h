/* The bytes that begin every collection (model/collection/collection.h). They are all that a node knows of that format. */
#ifndef BASE_COLLECTION_MAGIC_H
#define BASE_COLLECTION_MAGIC_H

#define COLLECTION_MAGIC       "\0gureum"
#define COLLECTION_MAGIC_BYTES (sizeof COLLECTION_MAGIC - 1)

#endif
