/* A compaction moves a zone's changes from its parts into its base. If the backup has passed the base and not yet reached
 * the parts, it finds those changes in neither. The backup therefore ends by saving each base again that was written since
 * it began. */
#ifndef CMD_KVCLI_BACKUP_DNS_H
#define CMD_KVCLI_BACKUP_DNS_H

#include "cmd/kvcli/backup/archive.h"
#include "cmd/kvcli/kvcli.h"

/* Adds those bases to `part`, as DNS_KEY_FINAL_BASE. It may be called again after an error. */
int backup_dns_add_final_bases(struct cli *cli, struct archive_part *part);

#endif
