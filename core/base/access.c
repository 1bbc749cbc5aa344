/* SPDX-License-Identifier: MIT
**
** access.c - defines the client roles and the rights of each. */

#include "base/access.h"

#define READER (RAFT_RIGHT_STATUS | RAFT_RIGHT_READ)
#define WRITER (READER | RAFT_RIGHT_WRITE)

static const struct {
  char name[8];
  unsigned rights;
} roles[] = {
  [RAFT_ACCESS_NONE] = { "none", 0 },
  [RAFT_ACCESS_READ] = { "read", READER },
  [RAFT_ACCESS_WRITE] = { "write", WRITER },
  [RAFT_ACCESS_BACKUP] = { "backup", RAFT_RIGHT_BACKUP },
  [RAFT_ACCESS_ADMIN] = { "admin",
                          WRITER | RAFT_RIGHT_BACKUP | RAFT_RIGHT_ADMIN },
  [RAFT_ACCESS_MEMBER] = { "member", RAFT_RIGHT_STATUS },
  [RAFT_ACCESS_OPEN] = { "open", WRITER | RAFT_RIGHT_BACKUP },
};

bool raft_access_allows (enum raft_access access, enum raft_right right) {
  return (roles[access].rights & (unsigned)right) != 0;
}

bool raft_access_is_trusted (enum raft_access access) {
  return access == RAFT_ACCESS_ADMIN || access == RAFT_ACCESS_OPEN;
}

const char *raft_access_name (enum raft_access access) {
  return roles[access].name;
}

const char *raft_right_roles (enum raft_right right) {
  switch (right) {
    case RAFT_RIGHT_STATUS:
    case RAFT_RIGHT_READ:
      return "read, write or admin";
    case RAFT_RIGHT_WRITE:
      return "write or admin";
    case RAFT_RIGHT_BACKUP:
      return "backup or admin";
    case RAFT_RIGHT_ADMIN:
      break;
  }
  return "admin";
}
