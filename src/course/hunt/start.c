#include "course/hunt/hunt.h"

void hunt_scenario(void)
{
    /* Write your scenario here. */
}
